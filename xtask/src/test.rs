//! `cargo xtask test`: runs every check that must pass before a change is merged. Only the tests with pods can be left out.

use std::{
    fs,
    panic::resume_unwind,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use clap::ValueEnum;
use roxmltree::{Document, Node};

use crate::{
    build_ebpf,
    command::{self, ALL_TESTS},
    failure::Failure,
    kernels,
    kubernetes::{self, Source},
    lint,
    needs::{Group, tool_command},
    priority::Raised,
    setup,
};

/// Run every check and every test. It is a failure if this machine cannot run one of them.
///
/// Without the programs of Kubernetes and without micromamba, the tests with pods are left out. That is a failure only with `CI=true`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Only this part.
    #[arg(long, value_enum, conflicts_with = "quick")]
    only: Option<TestPart>,
    /// Only tests that end within three minutes after the build. Clusters, browser, other kernels and long
    /// searches are left out.
    #[arg(long)]
    quick: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum TestPart {
    /// The tests that need only a compiler and a browser.
    Host,
    /// The tests that need root, network namespaces and eBPF.
    Kernel,
    /// The tests that also need the servers of a cluster.
    Cluster,
}

/// The tests of each part, in nextest's filter language. `.config/nextest.toml` has nextest's settings.
const KERNEL: &str = "binary(kernel) | test(/^(backend::nft::lock|act::link::tests)::/)";
const CLUSTER: &str = "binary(cluster)";
const CLUSTER_WITHOUT_PODS: &str = "binary(cluster) & not test(/^pods::/)";
const BROWSER: &str = "binary(page)";

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let began = Instant::now();
    let mut phases = Phases::default();
    let has_pods = Source::of_this_machine() != Source::Nowhere;
    let done = if args.quick { phases.quick() } else { phases.run(args.only, has_pods) };
    phases.summary(began.elapsed());
    let wants_pods = !args.quick && args.only.is_none_or(|only| only == TestPart::Cluster);
    if wants_pods && !has_pods {
        // After another failure, the notice is only printed.
        eprintln!("\n{}", kubernetes::left_out(done.is_ok() && kubernetes::is_ci())?);
    }
    done
}

#[derive(Default)]
struct Phases {
    done: Vec<Took>,
    tests: Vec<Took>,
    /// The output of each test that failed.
    why: Vec<String>,
}

struct Took {
    what: String,
    time: Duration,
    well: bool,
}

impl Phases {
    /// Runs all phases. Phases that fail quickly come first. The first failure ends the run.
    fn run(&mut self, only: Option<TestPart>, has_pods: bool) -> Result<(), Failure> {
        let wants = |part| only.is_none_or(|only| only == part);
        if wants(TestPart::Kernel) || wants(TestPart::Cluster) {
            self.phase("this machine", this_machine)?;
        }
        if wants(TestPart::Host) {
            self.phase("format", format)?;
        }
        let groups: &[(TestPart, &[Group])] = &[
            (TestPart::Host, &[Group::Browser]),
            (TestPart::Kernel, &[Group::Kernel, Group::Ebpf, Group::Guests, Group::Bench]),
            (TestPart::Cluster, &[Group::Servers, Group::Hosts, Group::Containers]),
            (TestPart::Cluster, if has_pods { &[Group::Pods] } else { &[] }),
        ];
        let groups = groups.iter().filter(|(part, _)| wants(*part)).flat_map(|(_, groups)| *groups);
        let groups: Vec<_> = groups.copied().chain([Group::Tests]).collect();
        command::lint_what_is_compiled();
        // Set-up waits for the network and the disk, so the compiler can use the processors meanwhile. So does the check of the
        // dependencies, which downloads the crates of other systems.
        let prepare = || {
            setup::ensure(&groups)?;
            if wants(TestPart::Host) { dependencies().and_then(|()| lint::run()) } else { Ok(()) }
        };
        self.beside(
            "set-up, then licences, bans, sources, Python and shell",
            || prepare().inspect_err(|_| command::ask_to_end()),
            |phases| phases.phase("clippy, and building the tests", build),
        )?;
        let host = format!("not ({KERNEL} | {CLUSTER})");
        let cluster = if has_pods { CLUSTER } else { CLUSTER_WITHOUT_PODS };
        match only {
            Some(TestPart::Host) => return self.tests("host tests", &host),
            Some(TestPart::Cluster) => return self.cluster_tests(cluster),
            Some(TestPart::Kernel) | None => {}
        }
        // The other tests wait most of the time, so the guests can use the processors meanwhile.
        self.beside(
            "other kernels",
            || kernels::run(&kernels::Args::all()),
            |phases| {
                phases.beside(
                    "eBPF object",
                    || build_ebpf::run(&build_ebpf::Args::check()),
                    |phases| if wants(TestPart::Host) { phases.tests("host tests", &host) } else { Ok(()) },
                )?;
                phases.tests("kernel tests", KERNEL)?;
                if wants(TestPart::Cluster) { phases.cluster_tests(cluster) } else { Ok(()) }
            },
        )
    }

    /// Runs one phase beside others. If one of the others fails, this phase ends, too.
    fn beside(
        &mut self,
        name: &str,
        work: impl FnOnce() -> Result<(), Failure> + Send,
        others: impl FnOnce(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let (others, (took, done)) = thread::scope(|scope| {
            let running = scope.spawn(|| timed(name, work));
            let others = others(self).inspect_err(|_| command::ask_to_end());
            (others, running.join().unwrap_or_else(|panic| resume_unwind(panic)))
        });
        self.done.push(took);
        Failure::first([others, done])
    }

    fn quick(&mut self) -> Result<(), Failure> {
        self.phase("this machine", this_machine)?;
        self.phase("set-up", || setup::ensure(&[Group::Tests, Group::Kernel]))?;
        self.phase("format", format)?;
        self.phase("building the tests", build)?;
        let long = "package(netsplit-fuzz) | (package(probe-user) & test(/^(bench|left_behind|manual|revert_all)::/)) | \
            test(/^datapath::(atomic|wire|verdicts::the_loaded)/) | test(/^cut::.*(a_look_at|apply_and_status)|planted_faults/)";
        // The default suits the clusters' tests. With only four threads, these would take half a minute longer on
        // two processors.
        let filter = format!("not ({CLUSTER} | {BROWSER} | {long})");
        self.tests_by("host and kernel tests", &filter, &["--test-threads", "7"])
    }

    fn phase(&mut self, name: &str, work: impl FnOnce() -> Result<(), Failure>) -> Result<(), Failure> {
        let (took, done) = timed(name, work);
        self.done.push(took);
        done
    }

    fn tests(&mut self, name: &str, filter: &str) -> Result<(), Failure> {
        self.tests_by(name, filter, &[])
    }

    fn cluster_tests(&mut self, filter: &str) -> Result<(), Failure> {
        let _priority = Raised::now();
        self.tests("cluster tests", filter)
    }

    fn tests_by(&mut self, name: &str, filter: &str, options: &[&str]) -> Result<(), Failure> {
        let done = self.phase(name, || {
            let mut nextest = tool_command("cargo-nextest")?;
            command::run(nextest.args(["nextest", "run"]).args(ALL_TESTS).args(["-E", filter]).args(options))
        });
        let report = crate::root().join("target/nextest/default/junit.xml");
        let report = fs::read_to_string(report).unwrap_or_default();
        if let Ok(report) = Document::parse(&report) {
            self.tests.extend(times(&report));
            self.why.extend(failures(&report));
        }
        done
    }

    /// Prints how long each phase and the slowest tests took, and why tests failed.
    fn summary(&mut self, total: Duration) {
        const SHOWN: usize = 10;
        for (title, all, shown) in
            [("the slowest tests", &mut self.tests, SHOWN), ("summary", &mut self.done, usize::MAX)]
        {
            all.sort_by_key(|took| std::cmp::Reverse(took.time));
            if !all.is_empty() {
                eprintln!("\n── {title}");
            }
            for Took { what, time, well } in all.iter().take(shown) {
                let verdict = if *well { "ok" } else { "FAILED" };
                eprintln!("{:>8.1} s  {verdict:<6}  {what}", time.as_secs_f64());
            }
        }
        eprintln!("{:>8.1} s  in total", total.as_secs_f64());
        for why in &self.why {
            eprintln!("\n── FAILED {why}");
        }
    }
}

fn timed(name: &str, work: impl FnOnce() -> Result<(), Failure>) -> (Took, Result<(), Failure>) {
    eprintln!("\n── {name}");
    let started = Instant::now();
    let done = work();
    (Took { what: name.to_owned(), time: started.elapsed(), well: done.is_ok() }, done)
}

/// Returns how long each test took, from nextest's report.
fn times(report: &Document<'_>) -> Vec<Took> {
    let took = report.descendants().filter(|node| node.has_tag_name("testcase")).filter_map(|case| {
        let time = Duration::try_from_secs_f64(case.attribute("time")?.parse().ok()?).ok()?;
        Some(Took { what: name(case)?, time, well: failure(case).is_none() })
    });
    took.collect()
}

/// Returns the name of each test that failed, and the beginning of its output.
fn failures(report: &Document<'_>) -> Vec<String> {
    const SHOWN: usize = 30;
    let why = report.descendants().filter(|node| node.has_tag_name("testcase")).filter_map(|case| {
        let said = failure(case)?.text().unwrap_or_default();
        let said = said.lines().take(SHOWN).map(|line| format!("\n    {line}"));
        Some(name(case)? + &said.collect::<String>())
    });
    why.collect()
}

fn name(case: Node<'_, '_>) -> Option<String> {
    Some(format!("{} {}", case.attribute("classname")?, case.attribute("name")?))
}

fn failure<'a, 'input>(case: Node<'a, 'input>) -> Option<Node<'a, 'input>> {
    case.children().find(|child| child.has_tag_name("failure"))
}

fn format() -> Result<(), Failure> {
    command::run(command::cargo().args(["fmt", "--all", "--check"]))
}

/// Checks the dependencies' licences, bans and sources. Advisories are not checked, because they change from day to day and
/// need the network. To check them, run `cargo deny check`.
fn dependencies() -> Result<(), Failure> {
    command::run(tool_command("cargo-deny")?.args(["check", "bans", "licenses", "sources"]))
}

fn build() -> Result<(), Failure> {
    command::run(command::cargo().args(["test", "--quiet", "--no-run"]).args(ALL_TESTS))
}

/// Reports early what the tests need and this machine lacks.
fn this_machine() -> Result<(), Failure> {
    let cannot =
        |what: &str| Err(Failure::HostCannot(format!("the tests need {what}; `--only host` does not")));
    if !command::is_root() {
        return cannot(&format!("root, for network namespaces and eBPF: run them {}", command::AS_ROOT));
    }
    if !Path::new("/sys/kernel/btf/vmlinux").exists() {
        return cannot("a kernel with BTF (CONFIG_DEBUG_INFO_BTF)");
    }
    if !Path::new("/proc/self/ns/net").exists() {
        return cannot("a kernel with network namespaces (CONFIG_NET_NS)");
    }
    let filesystems = fs::read_to_string("/proc/filesystems").unwrap_or_default();
    if !filesystems.lines().any(|line| line.split_whitespace().last() == Some("bpf")) {
        return cannot("a kernel with eBPF (CONFIG_BPF_SYSCALL)");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_failures_are_read_from_a_junit_report() {
        let report = r#"<testsuites><testsuite>
            <testcase name="lease::ends" classname="kernel" time="1.5"/>
            <testcase name="b" classname="host" time="0.1"><failure message="x">thread 'b' panicked
at b.rs:1</failure></testcase>
        </testsuite></testsuites>"#;
        let report = Document::parse(report).unwrap();
        let times = times(&report);
        let rows: Vec<_> =
            times.iter().map(|took| (took.what.as_str(), took.time.as_millis(), took.well)).collect();
        assert_eq!(rows, [("kernel lease::ends", 1500, true), ("host b", 100, false)]);
        assert_eq!(failures(&report), ["host b\n    thread 'b' panicked\n    at b.rs:1"]);
    }
}
