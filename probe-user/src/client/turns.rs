//! Divides the bytes of connections into turns. A turn is a request with its answer.

use std::{
    collections::{BTreeSet, HashSet},
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};

use super::{
    job::{Activity, Moment},
    repeat::{Copies, Counts},
    request::{Request, end_of_headers},
    tls,
};

/// How many bytes of a request are kept.
const KEPT: usize = 4096;

/// A longer answer needs several packets on Ethernet.
const ONE_PACKET: usize = 1448;

/// From this length on, the moment `read` comes after the first record of TLS, which has up to 16 KiB.
const MORE_THAN_A_RECORD: usize = 20_000;

/// After this silence, a server sends something new, and not the rest of what it wrote.
const PAUSE: Duration = Duration::from_millis(20);

/// A turn with the server of `--to`, as the controller knows it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Turn {
    pub(super) place: Place,
    pub(super) sent: usize,
    pub(super) answer: Answer,
    /// Whether the program opens a connection for it, which is not its first.
    pub(super) connects_again: bool,
    /// The numbers of bytes after which the moments `head` and `read` cut a long answer.
    pub(super) head: Option<usize>,
    pub(super) middle: Option<usize>,
    pub(super) is_tls_handshake: bool,
    /// The number of bytes of an answer under TLS.
    pub(super) answer_under_tls: Option<usize>,
    /// Whether it only ends the connection, as `QUIT` does.
    pub(super) is_goodbye: bool,
    /// These describe its first [`Request`]. A login has none.
    pub(super) name: Option<String>,
    pub(super) shape: String,
    pub(super) family: Option<String>,
    pub(super) outline: u64,
    pub(super) digest: u64,
    pub(super) copies: Copies,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Place {
    /// The number of the connection among those to `--to`, from 0.
    pub(super) connection: usize,
    /// The number of the request on that connection. 0 stands for the greeting of a server that speaks first.
    pub(super) request: usize,
}

impl Place {
    pub(super) fn next(self) -> Self {
        Self { request: self.request + 1, ..self }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Answer {
    #[default]
    None,
    /// The program had closed its socket.
    Needless,
    Awaited,
}

impl Turn {
    /// Returns whether a cut can begin after the program has got a part of the answer.
    pub(super) fn can_be_cut_inside(&self) -> bool {
        self.has(Moment::Read) && !self.is_tls_handshake && !self.may_be_one_record()
    }

    /// Returns whether its long answer can be one record of TLS. A program gets nothing of a record before its end.
    pub(super) fn may_be_one_record(&self) -> bool {
        let is_short = self.answer_under_tls.is_some_and(|length| length < MORE_THAN_A_RECORD);
        self.has(Moment::Read) && !self.is_tls_handshake && is_short
    }

    pub(super) fn has(&self, moment: Moment) -> bool {
        match moment {
            Moment::Done | Moment::Read if self.is_goodbye => false,
            Moment::Send => self.place.request > 0,
            Moment::Wait | Moment::Done => self.answer == Answer::Awaited,
            Moment::Read => self.answer == Answer::Awaited && self.middle.is_some(),
            Moment::Head => self.has(Moment::Read) && self.head.is_some(),
            Moment::Connect => self.connects_again,
            Moment::Running => false,
        }
    }
}

/// A turn with any server, as the relay sees it.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    /// The server's place in `--also`. `None` stands for `--to`.
    pub(super) further: Option<usize>,
    pub(super) place: Place,
    /// The beginning of the request.
    pub(super) bytes: Vec<u8>,
    pub(super) sent: usize,
    pub(super) answer: Answer,
    pub(super) answered: Option<Instant>,
    /// The length of the answer after each piece of it.
    pieces: Vec<usize>,
    last_piece: Option<Instant>,
    /// Its length at each pause, and at the end of the headers of HTTP.
    pauses: Vec<usize>,
    headers: Option<usize>,
    follows_handshake: bool,
    pub(super) is_goodbye: bool,
}

impl Exchange {
    pub(super) fn requests(&self) -> Vec<Request<'_>> {
        if self.only_ends_handshake() { Vec::new() } else { Request::all_in(&self.bytes) }
    }

    pub(super) fn shape(&self) -> String {
        self.requests().first().map_or_default(|request| request.shape())
    }

    pub(super) fn is_kept_whole(&self) -> bool {
        self.sent == self.bytes.len()
    }

    pub(super) fn received(&self) -> usize {
        self.pieces.last().copied().unwrap_or(0)
    }

    /// Returns whether the program has ended a handshake of TLS 1.3, and has not sent its first request yet.
    pub(super) fn only_ends_handshake(&self) -> bool {
        self.follows_handshake && tls::can_be_finished(&self.bytes)
    }

    /// Returns what it means if the server sends something now.
    pub(super) fn activity(&self, now: Instant) -> Option<Activity> {
        if self.answer != Answer::None {
            return self.has_paused(now).then_some(Activity::Push);
        }
        let names = self.requests().first()?.names();
        if names.is_empty() { None } else { Some(Activity::Request(names.join(" "))) }
    }

    fn has_paused(&self, now: Instant) -> bool {
        self.last_piece.is_some_and(|last| now > last + PAUSE)
    }

    fn head(&self) -> Option<usize> {
        // After a handshake, the first pause can follow the session tickets.
        let pause = self.pauses.get(usize::from(self.follows_handshake)).or(self.pauses.first());
        self.headers.or(pause.copied()).filter(|head| *head < self.received())
    }

    /// Returns a late point of a long answer. The head of an answer can be most of it, and often has a timeout of its own.
    fn middle(&self) -> Option<usize> {
        let by_bytes = self.received() * 7 / 8;
        if self.pieces.len() < 2 {
            return (self.received() > ONE_PACKET).then_some(by_bytes);
        }
        let late = self.pieces.len() * 3 / 4;
        Some(by_bytes.max(self.pieces[late - 1].midpoint(self.pieces[late])))
    }

    fn turn(&self, counts: &Counts, connects_again: bool) -> Turn {
        let request = self.requests().first().copied();
        Turn {
            place: self.place,
            sent: self.sent,
            answer: self.answer,
            connects_again,
            head: self.head(),
            middle: self.middle(),
            is_goodbye: self.is_goodbye,
            is_tls_handshake: tls::is_handshake(&self.bytes),
            answer_under_tls: tls::is_tls(&self.bytes).then(|| self.received()),
            name: if self.is_goodbye && tls::is_tls(&self.bytes) {
                Some("a goodbye under TLS".to_owned())
            } else {
                request.map(Request::name)
            },
            shape: request.map_or_default(Request::shape),
            family: request.map(Request::family),
            outline: request.map_or(0, Request::outline),
            digest: request.map_or(0, Request::digest),
            copies: request.map_or_default(|request| counts.copies(request)),
        }
    }
}

/// The turns of one run, in the order in which they began.
#[derive(Debug, Default)]
pub(super) struct Turns {
    all: Vec<Exchange>,
    /// The index of each connection's last turn.
    current: Vec<usize>,
    /// The number of connections to `--to`.
    pub(super) connections: usize,
    /// Whether the program has ended its half of a connection, and has kept the socket.
    pub(super) has_half_closed: bool,
}

impl Turns {
    /// Adds a connection, and returns its id.
    pub(super) fn open(&mut self, further: Option<usize>) -> usize {
        let place = Place { connection: self.connections, request: 0 };
        if further.is_none() {
            self.connections += 1;
        }
        self.current.push(self.all.len());
        self.all.push(Exchange { further, place, ..Exchange::default() });
        self.current.len() - 1
    }

    pub(super) fn all(&self) -> &[Exchange] {
        &self.all
    }

    pub(super) fn index_of_current(&self, connection: usize) -> usize {
        self.current[connection]
    }

    pub(super) fn current(&self, connection: usize) -> &Exchange {
        &self.all[self.current[connection]]
    }

    pub(super) fn sent(&mut self, connection: usize, bytes: &[u8]) {
        let last = self.current(connection);
        if last.place.request == 0 || last.answer != Answer::None {
            let next = Exchange {
                further: last.further,
                place: last.place.next(),
                follows_handshake: tls::is_hello(&last.bytes),
                ..Exchange::default()
            };
            self.current[connection] = self.all.len();
            self.all.push(next);
        }
        let turn = &mut self.all[self.current[connection]];
        turn.is_goodbye = tls::ends_with_alert(bytes) || turn.sent == 0 && is_quit(bytes);
        turn.sent += bytes.len();
        turn.bytes.extend_from_slice(&bytes[..bytes.len().min(KEPT - turn.bytes.len())]);
    }

    /// `is_open` says whether the program still has its socket.
    pub(super) fn received(&mut self, connection: usize, bytes: &[u8], is_open: bool, now: Instant) {
        let turn = &mut self.all[self.current[connection]];
        let has_tls_data = tls::data_length(bytes).is_some();
        if turn.answer == Answer::None {
            turn.is_goodbye &= !has_tls_data;
            turn.answer = if is_open { Answer::Awaited } else { Answer::Needless };
            turn.answered = Some(now);
            turn.headers = head_of_http(bytes);
        }
        if has_tls_data || !tls::ends_with_alert(bytes) {
            if turn.has_paused(now) {
                turn.pauses.push(turn.received());
            }
            turn.last_piece = Some(now);
            turn.pieces.push(turn.received() + bytes.len());
        }
    }

    /// Notes that the server has answered a request only by closing the connection, and that the program has waited for that.
    pub(super) fn awaited_the_end(&mut self, connection: usize) {
        let turn = &mut self.all[self.current[connection]];
        (turn.answer, turn.is_goodbye) = (Answer::Awaited, true);
    }

    /// Names the requests that are none of these turns.
    pub(super) fn other_requests(&self, turns: &[Turn]) -> Vec<String> {
        let is_cut = |exchange: &Exchange| {
            exchange.answer == Answer::Awaited && !exchange.is_goodbye
                || turns.iter().any(|turn| turn.place == exchange.place)
        };
        let others = self
            .all
            .iter()
            .filter(|exchange| exchange.further.is_none() && exchange.sent > 0 && !is_cut(exchange));
        let name = |exchange: &Exchange| match exchange.requests().first() {
            _ if tls::is_tls(&exchange.bytes) => "the last one of a connection under TLS".to_owned(),
            Some(request) => request.name(),
            None => "a login".to_owned(),
        };
        let half_close = self.has_half_closed.then(|| "the wait after `shutdown`".to_owned());
        others.map(name).chain(half_close).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Returns the turns whose answer the program waited for. If there are none, returns the first request.
    pub(super) fn to_cut(&self) -> Vec<Turn> {
        let own = || self.all.iter().filter(|turn| turn.further.is_none());
        let mut turns: Vec<_> = own().filter(|turn| turn.answer == Answer::Awaited).collect();
        if turns.iter().all(|turn| turn.place.request == 0) {
            turns.extend(own().find(|turn| turn.place.request > 0));
        }
        let counts = Counts::new(&self.all);
        let mut connections = HashSet::from([0]);
        turns
            .into_iter()
            .map(|exchange| exchange.turn(&counts, connections.insert(exchange.place.connection)))
            .collect()
    }
}

pub(super) fn head_of_http(answer: &[u8]) -> Option<usize> {
    if answer.starts_with(b"HTTP/1.") { end_of_headers(answer) } else { None }
}

/// Returns whether this is the goodbye of Redis, SMTP, FTP or POP3.
fn is_quit(bytes: &[u8]) -> bool {
    bytes.strip_prefix(b"*1\r\n$4\r\n").unwrap_or(bytes).eq_ignore_ascii_case(b"quit\r\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use tls::{ALERT, DATA, record};

    #[test]
    fn the_middle_of_an_answer_is_behind_its_head() {
        let rows: [(&[usize], _); 4] = [
            (&[300], None),
            (&[8000], Some(7000)),
            (&[300, 310], Some(305)),
            (&[250, 500, 800, 810], Some(805)),
        ];
        for (pieces, middle) in rows {
            assert_eq!(Exchange { pieces: pieces.to_vec(), ..Exchange::default() }.middle(), middle);
        }
    }

    #[test]
    fn a_cut_reaches_the_inside_of_an_answer_under_tls_only_behind_its_first_record() {
        for (request, length, is_inside, may_be_one_record) in [
            (b"GET".to_vec(), 6000, true, false),
            (record(DATA, 40), 6000, false, true),
            (record(DATA, 40), 30_000, true, false),
            (record(DATA, 40), 100, false, false),
            (record(tls::HANDSHAKE, 40), 6000, false, false),
        ] {
            let mut turns = Turns::default();
            turns.open(None);
            turns.sent(0, &request);
            turns.received(0, &vec![0; length], true, Instant::now());
            let turn = &turns.to_cut()[0];
            assert_eq!(
                (turn.can_be_cut_inside(), turn.may_be_one_record()),
                (is_inside, may_be_one_record),
                "{length}"
            );
        }
    }

    #[test]
    fn a_goodbye_is_a_turn_only_if_the_program_waits_for_its_answer() {
        let now = Instant::now();
        for (request, answer, is_open, last) in [
            (b"GET".to_vec(), b"1".to_vec(), true, 2),
            (b"GET".to_vec(), b"1".to_vec(), false, 1),
            (b"*1\r\n$4\r\nQUIT\r\n".to_vec(), b"+OK".to_vec(), true, 2),
            (b"QUIT\r\n".to_vec(), b"+OK".to_vec(), false, 1),
            (record(ALERT, 26), record(ALERT, 26), true, 2),
            ([record(DATA, 22), record(DATA, 19)].concat(), record(DATA, 19), false, 1),
            (record(DATA, 19), record(DATA, 40), true, 2),
            (record(DATA, 40), record(DATA, 19), true, 2),
        ] {
            let mut turns = Turns::default();
            turns.open(None);
            turns.received(0, b"hello", true, now);
            turns.sent(0, b"log");
            turns.sent(0, b"in");
            turns.received(0, b"ok", true, now);
            turns.sent(0, &request);
            turns.received(0, &answer, is_open, now);
            assert_eq!(turns.other_requests(&turns.to_cut()).len(), usize::from(!is_open));
            let requests: Vec<_> = turns.to_cut().iter().map(|turn| turn.place.request).collect();
            assert_eq!(requests, (0..=last).collect::<Vec<_>>(), "{request:?} {answer:?}");
        }
    }
}
