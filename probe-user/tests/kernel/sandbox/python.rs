//! Runs the tests of the Python package.

use super::{User, Workplace};
use crate::harness::output_of;

const TESTS: &str = "probe-user/python/tests";

#[test]
fn without_root() {
    Workplace::with_python(TESTS).pytest(User::Nobody, "tests");
}

#[test]
fn as_root() {
    Workplace::with_python(TESTS).pytest(User::Root, "tests");
}

#[test]
fn eight_workers_have_the_same_node_and_a_cut_at_the_same_time() {
    let place = Workplace::with_python(TESTS);
    place.write(
        "tests/test_workers.py",
        "import pathlib
from conftest import until
def test_worker(netsplit, three, worker_id):
    netsplit.partition('edge', 'a', 'b', action='reset')
    pathlib.Path(worker_id).touch()
    until(lambda: len(list(pathlib.Path().glob('gw*'))) == 8, 120)
    assert three['a']('connect(7002)') == 'refused'
    assert netsplit.hits() == 1
",
    );
    assert!(place.pytest(User::Nobody, "-n 8 --dist each tests/test_workers.py").contains("8 passed"));
}

#[test]
fn a_failed_test_says_what_is_missing() {
    let place = Workplace::with_python(TESTS);
    place.write(
        "tests/test_failing.py",
        "def test_port(three):
    three['a'](\"kept.update(x=socket.create_server(('127.0.0.1', 8000)))\")
    assert three['b']('connect(8000)') == 'ok'
",
    );
    let pytest = "python3 -m pytest -p no:cacheprovider tests/test_failing.py";
    let inside = place.run(User::Nobody, pytest);
    assert!(inside.code == Some(1) && inside.out.contains("add 8000 to the node's ports"), "{inside:?}");
    let outside = output_of(place.command(User::Nobody, "sh").args(["-c", pytest]));
    assert!(
        outside.code == Some(1) && outside.out.contains("run `netsplit sandbox -- pytest`"),
        "{outside:?}"
    );
}
