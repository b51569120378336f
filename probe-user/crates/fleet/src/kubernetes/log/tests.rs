use std::{cell::RefCell, fmt::Write, path::Path};

use super::*;

/// A pod whose containers have written the lines with these numbers.
#[derive(Default)]
struct MadeUp {
    uid: &'static str,
    containers: Vec<Vec<u32>>,
    refusal: Option<&'static str>,
}

impl MadeUp {
    fn answers(&self) -> Result<(), Refused> {
        self.refusal.map_or(Ok(()), |said| Err(Refused::of(RefusalReason::Host, said.to_owned())))
    }
}

impl Output for &RefCell<MadeUp> {
    fn container(&self) -> Result<Option<Container>, Refused> {
        let pod = self.borrow();
        let restarts = u32::try_from(pod.containers.len()).unwrap().checked_sub(1);
        Ok(restarts.map(|restarts| Container {
            pod: pod.uid.to_owned(),
            name: "db".to_owned(),
            restarts,
            is_running: true,
        }))
    }

    fn print(&self, _: &Container, options: &[&str]) -> Result<String, Refused> {
        let pod = self.borrow();
        pod.answers()?;
        let lines = pod.containers.iter().nth_back(usize::from(options.contains(&"--previous"))).unwrap();
        Ok(lines.iter().fold(String::new(), |mut text, number| {
            writeln!(text, "2026-01-26T14:00:{number:02}Z 2026-01-26 14:00:00,000 INFO: {number}").unwrap();
            text
        }))
    }

    fn follow(
        &self,
        container: &Container,
        options: &[&str],
        take: &mut dyn FnMut(Option<&str>) -> bool,
    ) -> Result<(), Refused> {
        self.print(container, options)?.split_inclusive('\n').for_each(|line| assert!(take(Some(line))));
        Ok(())
    }
}

/// The pod's `uid`, the lines of its containers, and why kubectl fails, at one attempt.
type Moment = (&'static str, &'static [&'static [u32]], Option<&'static str>);

/// Returns the events of these attempts in short.
fn followed(moments: &[Moment]) -> String {
    let (pod, (sender, events)) = (RefCell::default(), mpsc::channel());
    let mut follower = Follower::new(&pod, "pg1".to_owned(), EventSink::new(sender));
    for &(uid, containers, refusal) in moments {
        pod.replace(MadeUp {
            uid,
            containers: containers.iter().map(|lines| lines.to_vec()).collect(),
            refusal,
        });
        follower.attempt(&|| false);
    }
    let in_short = |event: Event| match (event.after::<LogEntry>(), event.after()) {
        (Some(entry), _) if entry.text.is_empty() => "whole".to_owned(),
        (Some(entry), _) => entry.text.clone(),
        (None, Some(LogUnread { why, .. })) => format!("({why})"),
        (None, None) => panic!("{event:?}"),
    };
    events.try_iter().map(in_short).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_new_line_is_read_once_through_restarts_and_new_pods() {
    let moments: [Moment; 6] = [
        ("a", &[&[11, 12]], None),
        ("a", &[&[11, 12, 13]], None),
        ("a", &[&[11, 12, 13], &[14]], None),
        ("a", &[], None),
        // The new pod's machine has another clock, and its first container ended at once.
        ("b", &[&[1], &[2]], None),
        ("b", &[&[1], &[2, 3]], None),
    ];
    assert_eq!(followed(&moments), "whole 13 14 1 2 3");
}

#[test]
fn what_was_logged_while_kubectl_failed_is_read_afterwards() {
    let moments: [Moment; 4] = [
        ("a", &[&[1]], None),
        ("a", &[&[1, 2]], Some("away")),
        ("a", &[&[1, 2]], Some("away")),
        ("a", &[&[1, 2, 3], &[4]], None),
    ];
    assert_eq!(followed(&moments), "whole (away) 2 whole 3 4");
}

#[test]
fn a_log_with_a_gap_is_never_called_whole() {
    let replaced: [Moment; 3] = [("a", &[&[1]], None), ("a", &[&[1, 2]], Some("away")), ("b", &[&[3]], None)];
    assert_eq!(
        followed(&replaced),
        "whole (away) (the pod was replaced before its log was read to the end) 3"
    );
    let forbidden: [Moment; 3] =
        [("a", &[&[1]], Some("forbidden")), ("a", &[&[1, 2]], None), ("a", &[&[1, 2, 3]], None)];
    assert_eq!(followed(&forbidden), "(forbidden) 3");
    let rotated: [Moment; 2] = [("a", &[&[1]], None), ("a", &[&[3]], None)];
    assert_eq!(followed(&rotated), format!("whole ({ROTATED}) 3"));
}

#[test]
fn a_program_ends_with_its_reader_and_a_failure_has_its_words() {
    let shell = |script: &str| {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    };
    let mut pid = String::new();
    let ended = stream(&shell("echo $$; exec sleep 600"), &mut |line| {
        pid.extend(line.map(str::trim));
        pid.is_empty()
    });
    assert_eq!(ended, Ok(()));
    assert!(!Path::new("/proc").join(pid).exists());
    assert_eq!(stream(&shell("echo denied >&2; exit 1"), &mut |_| true), Err("denied\n".to_owned()));
}

#[test]
fn what_the_stream_has_not_brought_is_read_at_the_end() {
    let pod = RefCell::new(MadeUp { uid: "a", containers: vec![vec![1]], refusal: None });
    let (sender, events) = mpsc::channel();
    let mut follower = Follower::new(&pod, "pg1".to_owned(), EventSink::new(sender));
    follower.attempt(&|| false);
    pod.borrow_mut().containers[0].push(2);
    follower.run(mpsc::channel().0, &|| true);
    assert_eq!(events.try_iter().last().unwrap().after::<LogEntry>().unwrap().text, "2");
}
