//! The processes that carry a session: `ssh` or `kubectl`.

use std::{
    process::{Child, ChildStdin},
    sync::Arc,
    thread::{self, JoinHandle},
};

use super::Link;
use crate::ssh::Started;

/// The connections of a session, the newest last.
///
/// The earlier ones stay open. Otherwise the agent could see the end of one before it has moved to the next. Also, systemd can end all
/// processes of a login with its connection, and so the agent.
#[derive(Default)]
pub(super) struct Carriers(Vec<Carrier>);

struct Carrier {
    child: Child,
    listening: JoinHandle<()>,
    /// Its input, once a newer connection has taken over.
    input: Option<ChildStdin>,
}

impl Carriers {
    /// Makes this connection the newest one of a link.
    pub(super) fn add(&mut self, started: Started, link: &Arc<Link>) {
        let Started { child, input, output, .. } = started;
        let (number, earlier) = link.connect(input);
        if let Some(last) = self.0.last_mut() {
            last.input = earlier;
        }
        self.0.retain_mut(|carrier| carrier.child.try_wait().is_ok_and(|status| status.is_none()));
        let listening = thread::spawn({
            let link = Arc::clone(link);
            move || link.listen(number, output)
        });
        self.0.push(Carrier { child, listening, input: None });
        link.repeat();
    }

    /// Returns whether the newest connection can still bring lines.
    pub(super) fn listens(&self) -> bool {
        self.0.last().is_some_and(|newest| !newest.listening.is_finished())
    }

    /// Returns the process of the newest connection.
    pub(super) fn process(&self) -> Option<u32> {
        self.0.last().map(|newest| newest.child.id())
    }

    pub(super) fn kill(&mut self) {
        for Carrier { child, .. } in &mut self.0 {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
