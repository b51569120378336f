//! The live screen.

use std::{
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use miette::{IntoDiagnostic, WrapErr};

use super::{
    Ending,
    feed::{Feed, now},
    terminal::{Suspend, SuspendSignal, Terminal, takes_more},
};
use crate::cli::interrupt::Interrupt;
use netsplit_report::screen::{ScreenLook, ScrollBy, ScrollState, draw};

/// The longest delay in handling a signal or new events.
const TICK: Duration = Duration::from_millis(100);

/// The interval for redrawing the screen without events, because the times on it grow.
const FRAME: Duration = Duration::from_millis(500);

/// How long to wait for the signal after the terminal is gone.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(1);

/// Shows the screen until a key or a signal ends it.
pub(super) fn show(
    feed: &mut Feed,
    look: ScreenLook,
    interrupt: &Interrupt,
    suspend: &Suspend,
    is_over: &mut dyn FnMut() -> bool,
) -> miette::Result<Ending> {
    match follow(feed, look, interrupt, suspend, is_over) {
        // The terminal is gone, and its signal is on the way.
        Err(_) if interrupt.comes_within(SIGNAL_TIMEOUT) => Ok(Ending::Interrupted),
        ended => ended,
    }
}

fn follow(
    feed: &mut Feed,
    look: ScreenLook,
    interrupt: &Interrupt,
    suspend: &Suspend,
    is_over: &mut dyn FnMut() -> bool,
) -> miette::Result<Ending> {
    let mut terminal = Terminal::enter(look)
        .into_diagnostic()
        .wrap_err("the terminal cannot be used for a screen; `netsplit watch | cat` prints lines instead")?;
    let keys = read_keys().into_diagnostic()?;
    let mut scroll = ScrollState::default();
    let mut drawn: Option<Instant> = None;
    loop {
        for command in commands(&keys) {
            drawn = None;
            match command {
                Some(KeyCommand::Quit) => return Ok(Ending::Over),
                Some(KeyCommand::Interrupt) => return Ok(Ending::Interrupted),
                Some(KeyCommand::Suspend) => terminal.lend(Suspend::stop).into_diagnostic()?,
                Some(KeyCommand::Go(by)) => scroll.go(by),
                Some(KeyCommand::Next) => scroll.next(),
                Some(KeyCommand::Redraw) => terminal.wipe().into_diagnostic()?,
                // The size changed.
                None => {}
            }
        }
        if interrupt.came() {
            return Ok(Ending::Interrupted);
        }
        if is_over() {
            return Ok(Ending::Over);
        }
        while let Some(asked) = suspend.asked().into_diagnostic()? {
            drawn = None;
            match asked {
                SuspendSignal::Stop => terminal.lend(Suspend::stop),
                // The shell has used the terminal in the meantime.
                SuspendSignal::GoOn => terminal.lend(|| Ok(())),
            }
            .into_diagnostic()?;
        }
        let (now, change_count) = (now(), feed.seen.change_count());
        feed.take_in(&now);
        let new = feed.seen.change_count() - change_count;
        scroll.grew(usize::try_from(new).unwrap_or(usize::MAX));
        let due = new > 0 || drawn.is_none_or(|drawn| drawn.elapsed() >= FRAME);
        // A terminal with a hanging connection must not delay reading events or ending the program.
        if due && takes_more() {
            let draw = terminal.draw(|frame| draw(frame, &feed.seen, look, &mut scroll, &now));
            draw.into_diagnostic().wrap_err("the screen cannot be drawn")?;
            drawn = Some(Instant::now());
        }
    }
}

/// Returns what the latest keys ask for; `None` stands for a new terminal size.
fn commands(keys: &Receiver<Event>) -> Vec<Option<KeyCommand>> {
    let first = match keys.recv_timeout(TICK) {
        Ok(event) => Some(event),
        Err(RecvTimeoutError::Timeout) => None,
        // There are no more keys, but there can be signals.
        Err(RecvTimeoutError::Disconnected) => {
            thread::sleep(TICK);
            None
        }
    };
    let command = |event| match event {
        Event::Key(key) => command(key).map(Some),
        Event::Resize(..) => Some(None),
        _ => None,
    };
    first.into_iter().chain(keys.try_iter()).filter_map(command).collect()
}

/// Reads keys in their own thread, because a read cannot be cancelled, and a disconnected terminal may block it forever.
fn read_keys() -> std::io::Result<Receiver<Event>> {
    let (sender, keys) = mpsc::channel();
    thread::Builder::new().name("netsplit-keys".to_owned()).spawn(move || {
        while let Ok(event) = event::read() {
            if sender.send(event).is_err() {
                break;
            }
        }
    })?;
    Ok(keys)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KeyCommand {
    Quit,
    /// End the program, as SIGINT does: a raw terminal does not send it for Ctrl-C.
    Interrupt,
    /// Suspend the program, as SIGTSTP does: a raw terminal does not send it for Ctrl-Z.
    Suspend,
    Go(ScrollBy),
    /// Select the next pane.
    Next,
    /// Draw the whole screen again, because another program has written to it.
    Redraw,
}

fn command(key: KeyEvent) -> Option<KeyCommand> {
    if key.kind == KeyEventKind::Release {
        return None;
    }
    if key.modifiers.contains(KeyModifiers::CONTROL) {
        return match key.code {
            KeyCode::Char('c') => Some(KeyCommand::Interrupt),
            KeyCode::Char('z') => Some(KeyCommand::Suspend),
            KeyCode::Char('l') => Some(KeyCommand::Redraw),
            _ => None,
        };
    }
    Some(match key.code {
        KeyCode::Char('q') | KeyCode::Esc => KeyCommand::Quit,
        KeyCode::Tab => KeyCommand::Next,
        KeyCode::Up | KeyCode::Char('k') => KeyCommand::Go(ScrollBy::Up),
        KeyCode::Down | KeyCode::Char('j') => KeyCommand::Go(ScrollBy::Down),
        KeyCode::PageUp => KeyCommand::Go(ScrollBy::PageUp),
        KeyCode::PageDown | KeyCode::Char(' ') => KeyCommand::Go(ScrollBy::PageDown),
        KeyCode::Home | KeyCode::Char('g') => KeyCommand::Go(ScrollBy::First),
        KeyCode::End | KeyCode::Char('G') => KeyCommand::Go(ScrollBy::Last),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_and_commands() {
        let plain = KeyModifiers::NONE;
        for (code, modifiers, expected) in [
            (KeyCode::Char('q'), plain, Some(KeyCommand::Quit)),
            (KeyCode::Esc, plain, Some(KeyCommand::Quit)),
            (KeyCode::Char('c'), KeyModifiers::CONTROL, Some(KeyCommand::Interrupt)),
            (KeyCode::Char('c'), plain, None),
            (KeyCode::Char('z'), KeyModifiers::CONTROL, Some(KeyCommand::Suspend)),
            (KeyCode::Char('q'), KeyModifiers::CONTROL, None),
            (KeyCode::Up, plain, Some(KeyCommand::Go(ScrollBy::Up))),
            (KeyCode::Char('G'), KeyModifiers::SHIFT, Some(KeyCommand::Go(ScrollBy::Last))),
            (KeyCode::Tab, plain, Some(KeyCommand::Next)),
        ] {
            assert_eq!(command(KeyEvent::new(code, modifiers)), expected, "{code:?}");
        }
        let up = KeyEvent::new_with_kind(KeyCode::Char('q'), plain, KeyEventKind::Release);
        assert_eq!(command(up), None);
    }
}
