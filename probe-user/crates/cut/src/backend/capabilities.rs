//! What each backend supports. If a backend cannot enforce a rule exactly, the rule is refused, never approximated.
//! `docs/reference/details/backends.md` lists the differences for which no rule is refused.

use netsplit_protocol::cut::{Backend, UnsupportedRule};
use netsplit_spec::policy::{
    Action, Direction, PlannedRule, Terms,
    narrow::{Narrowing, Process},
};

#[expect(clippy::struct_excessive_bools, reason = "a table of what can be done and what cannot")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capabilities {
    pub backend: Backend,
    /// Sees outgoing packets.
    pub egress: bool,
    /// Knows the segments in a large `skb`, and so their lengths.
    pub segments: bool,
    /// Can duplicate, change or delay a packet.
    pub alters: bool,
    /// Knows a packet's position in its flow.
    pub remembers_flows: bool,
    /// Can switch a rule on and off by the kernel's clock.
    pub flaps: bool,
    /// Matches packets above a rate, counted as the policy defines it.
    pub paces: bool,
    /// Repeats the same random choices with the same seed.
    pub repeats_chance: bool,
}

impl Capabilities {
    pub const fn of(backend: Backend) -> Self {
        let tc = Self {
            backend,
            egress: true,
            segments: true,
            alters: true,
            remembers_flows: true,
            flaps: true,
            paces: true,
            repeats_chance: true,
        };
        match backend {
            Backend::Tc => tc,
            Backend::Xdp => Self { egress: false, segments: false, alters: false, ..tc },
            Backend::Nft => Self {
                segments: false,
                alters: false,
                remembers_flows: false,
                flaps: false,
                paces: false,
                repeats_chance: false,
                ..tc
            },
        }
    }

    /// Returns an error if the backend cannot enforce the rule.
    pub fn check(&self, rule: &PlannedRule) -> Result<(), UnsupportedRule> {
        self.check_terms(rule)
    }

    /// Does the same for a rule or a topology as it is written.
    pub fn check_terms<Peer, Port>(&self, rule: &Terms<Peer, Port>) -> Result<(), UnsupportedRule> {
        const { assert!(Narrowing::KEYS.len() == 16, "decide here which backends enforce the new condition") };
        // This names every term, so that a new one does not compile until it is decided here which backends enforce it. All backends enforce the terms with `_`.
        let Terms {
            origin,
            direction,
            narrowing:
                Narrowing {
                    longer_than,
                    shorter_than,
                    nth,
                    tcp_flags: _,
                    flap,
                    from_packet,
                    from_byte,
                    above_rate,
                    probability,
                    seed,
                    process,
                    share,
                    ..
                },
            action,
            protocol: _,
            ports: _,
            peer_ports: _,
            peers: _,
            flows: _,
            delay: _,
            close_sockets: _,
            loopback: _,
            interfaces: _,
            spared_interfaces: _,
            surroundings: _,
            addresses: _,
            except: _,
            reject_with: _,
        } = rule;
        let refuse = |why: &str, fix: &str| {
            Err(UnsupportedRule {
                rule: *origin,
                backend: self.backend,
                why: why.to_owned(),
                fix: fix.to_owned(),
            })
        };
        if !self.egress && *direction != Direction::In {
            return refuse(
                "it sees only packets that arrive, and the rule's direction is not `in`",
                "use `--backend tc`, or `auto`, which uses TC for packets that leave",
            );
        }
        if let Some((why, fix)) = process.as_ref().and_then(|it| self.why_not_of(it, *direction, *action)) {
            return refuse(why, fix);
        }
        for (can, asked, why) in [
            (
                self.segments,
                longer_than.is_some() || shorter_than.is_some(),
                "it cannot see the length of each segment when the stack sends several in one piece",
            ),
            (self.alters, !action.stops(), "it cannot copy, change or delay packets"),
            (
                self.remembers_flows,
                from_packet.is_some() || from_byte.is_some(),
                "it does not count the packets of a flow",
            ),
            (
                self.backend == Backend::Tc,
                rule.narrowing.pulls_cable(),
                "it does not stop ARP and neighbour discovery",
            ),
            (self.backend == Backend::Tc, rule.narrowing.tracks_connections(), "it tracks no connections"),
            (self.remembers_flows, share.is_some(), "it does not choose connections by netsplit's hash"),
            (self.flaps, flap.is_some(), "it cannot switch a rule on and off by the kernel's clock"),
            (self.paces, above_rate.is_some(), "its rate limits count differently from `above_rate`"),
        ] {
            if asked && !can {
                return refuse(why, "use `--backend tc`, or `auto`");
            }
        }
        if self.backend == Backend::Nft
            && (probability.is_some() || nth.is_some())
            && *action == Action::Drop
            && !rule.narrowing.spares_forwarded()
            && *direction != Direction::In
        {
            return refuse(
                "it decides twice about each packet that leaves, and two random choices can differ",
                "use `--backend tc`",
            );
        }
        if seed.is_some() && !self.repeats_chance {
            return refuse(
                "it cannot set the seed of the kernel's random numbers",
                "leave `seed` out, or use `--backend tc`",
            );
        }
        Ok(())
    }

    /// Returns why the backend cannot tell a program's packets, and a fix.
    fn why_not_of(
        self,
        process: &Process,
        direction: Direction,
        action: Action,
    ) -> Option<(&'static str, &'static str)> {
        let (is_nft, arrives) = (self.backend == Backend::Nft, direction != Direction::Out);
        if arrives && !action.stops() {
            Some((
                "only nft knows the program of a packet that arrives, and nft can only stop packets",
                "write direction = \"out\"",
            ))
        } else if arrives && !is_nft {
            Some((
                "it sees a packet that arrives before the kernel has found its socket",
                "write direction = \"out\", or use `--backend nft`",
            ))
        } else if is_nft && process.others {
            Some((
                "it cannot match all other programs, because it skips a packet without a socket, or with one in a higher cgroup",
                "write direction = \"out\", and use `--backend tc`",
            ))
        } else {
            None
        }
    }
}
