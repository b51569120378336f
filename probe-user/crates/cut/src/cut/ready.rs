//! A cut that is prepared, and waits for its start.

use std::{
    convert::Infallible,
    sync::mpsc::{self, Receiver, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

use super::{
    Guard,
    apply::apply_for,
    start::{Controller, Start},
};
use crate::backend::{CutError, PATIENCE};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::{Cut, CutId, CutRequest};

/// Puts a plan in force on all its nodes, or on none. When it returns, the rules are enforced.
pub fn apply(request: &CutRequest) -> Result<Cut, CutError> {
    Ready::prepare(request.clone())?.commit()
}

/// A cut that is ready on all its nodes, but does not affect packets yet. A thread of its own locks the nodes until the
/// cut is in force, so no other cut can change them. Dropping it undoes everything, also if the cut has started.
#[derive(Debug)]
pub struct Ready {
    id: CutId,
    /// Sends the thread the moment at which the cut starts. Used once.
    start: Option<Sender<Start>>,
    /// Closed when the controller abandons the cut.
    wanted: Option<Sender<Infallible>>,
    steps: Receiver<()>,
    outcome: Receiver<Result<Option<Cut>, CutError>>,
    thread: Option<JoinHandle<()>>,
}

impl Ready {
    /// Prepares a cut. Nearly all possible errors occur here.
    pub fn prepare(request: CutRequest) -> Result<Self, CutError> {
        Self::prepare_within(request, PATIENCE)
    }

    /// Does the same, but waits for other controllers only for `patience`.
    pub fn prepare_within(request: CutRequest, patience: Duration) -> Result<Self, CutError> {
        let id = request.id.clone().unwrap_or_else(CutId::random);
        let (start, start_told) = mpsc::channel();
        let (wanted, is_wanted) = mpsc::channel();
        let (step, steps) = mpsc::channel();
        let (sender, outcome) = mpsc::channel();
        let controller = Controller { start: start_told, wanted: is_wanted, steps: step };
        let thread = thread::spawn({
            let id = id.clone();
            move || {
                // If the channel is closed, the cut was abandoned, and no caller needs the result.
                let _ = sender.send(apply_for(&controller, &request, &id, patience));
            }
        });
        let ready =
            Self { id, start: Some(start), wanted: Some(wanted), steps, outcome, thread: Some(thread) };
        ready.next_step()?;
        Ok(ready)
    }

    pub fn id(&self) -> &CutId {
        &self.id
    }

    /// Makes the cut start at this moment, on all its nodes, without a commit. Returns before that moment. After an error
    /// the cut never starts.
    pub fn arm(&mut self, at: BootInstant) -> Result<(), CutError> {
        self.tell(Some(at))?;
        self.next_step()
    }

    /// Puts the cut in force. If it is armed, waits until it has started.
    pub fn commit(mut self) -> Result<Cut, CutError> {
        if self.start.is_some() {
            self.tell(None)?;
        }
        self.ended()
    }

    fn tell(&mut self, start: Start) -> Result<(), CutError> {
        let channel = self.start.take().ok_or_else(|| CutError::NoSuchCut(self.id.clone()))?;
        // If the thread has ended, it has already sent the reason.
        let _ = channel.send(start);
        Ok(())
    }

    /// Waits until the thread has done its next step. If a step fails, the thread ends, and closes the channel.
    fn next_step(&self) -> Result<(), CutError> {
        match self.steps.recv() {
            Ok(()) => Ok(()),
            Err(_) => Err(self.ended().err().unwrap_or_else(|| CutError::NoSuchCut(self.id.clone()))),
        }
    }

    fn ended(&self) -> Result<Cut, CutError> {
        let gone = || CutError::NoSuchCut(self.id.clone());
        self.outcome.recv().map_err(|_| gone())??.ok_or_else(gone)
    }
}

impl Drop for Ready {
    fn drop(&mut self) {
        drop((self.start.take(), self.wanted.take()));
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!(cut = %self.id, "applying a cut failed unexpectedly; `netsplit status` shows \
                what is in force");
        }
        // The cut has started, and the controller has not asked for it.
        if let Ok(Ok(Some(cut))) = self.outcome.try_recv() {
            drop(Guard::new(cut));
        }
    }
}
