//! A Chromium that reads one page, and its complaints about the page.

use std::{
    cell::{Cell, RefCell},
    io::{BufRead, BufReader, Write},
    net::Shutdown,
    os::{fd::OwnedFd, unix::net::UnixStream},
    path::Path,
    process::{Child, Command},
    thread,
    time::{Duration, Instant},
};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tempfile::TempDir;

/// The bits of modifier keys in the protocol.
pub(crate) const SHIFT: i64 = 8;
pub(crate) const CONTROL: i64 = 2;

/// Chromium reads the protocol from descriptor 3 and writes it to descriptor 4.
const CHROMIUM: &str = r#"exec chromium "$@" 3<&0 4>&0 </dev/null >/dev/null 2>&1"#;

/// A browser with an empty profile of its own, and one page.
///
/// It speaks Chromium's debugging protocol: JSON messages, each ended by a zero byte. The crates for it take a sixth of the time
/// to build the tests.
pub(crate) struct Reader {
    chromium: Child,
    socket: RefCell<BufReader<UnixStream>>,
    /// The test fails if it has not got all its answers by then.
    deadline: Instant,
    /// The number of the last question.
    asked: Cell<u64>,
    /// The page that questions are about.
    session: Option<String>,
    said: RefCell<Vec<String>>,
    _profile: TempDir,
}

impl Drop for Reader {
    fn drop(&mut self) {
        // Chromium ends when the other end of its socket is closed.
        let _ = self.socket.get_mut().get_ref().shutdown(Shutdown::Both);
        let deadline = Instant::now() + Duration::from_mins(1);
        while self.chromium.try_wait().unwrap().is_none() {
            if Instant::now() > deadline {
                self.chromium.kill().unwrap();
                assert!(thread::panicking(), "Chromium does not end");
            }
            thread::sleep(Duration::from_millis(20));
        }
    }
}

impl Reader {
    /// Starts a browser with a blank page.
    pub(crate) fn start() -> Self {
        let profile = tempfile::tempdir().unwrap();
        let (ours, theirs) = UnixStream::pair().unwrap();
        let chromium = Command::new("sh")
            .args(["-c", CHROMIUM, "chromium", "--headless", "--remote-debugging-pipe"])
            // Chromium's own sandbox needs user namespaces or a setuid helper; root has neither. It reads our own files.
            .args(["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--force-color-profile=srgb"])
            .args(["--no-first-run", "--disable-background-networking", "--disable-sync"])
            .args(["--hide-scrollbars", "--window-size=1250,900"])
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .stdin(OwnedFd::from(theirs))
            .spawn()
            .unwrap();
        let mut reader = Self {
            chromium,
            socket: RefCell::new(BufReader::new(ours)),
            // The limits are long, because slow machines start and read slowly.
            deadline: Instant::now() + Duration::from_mins(1),
            asked: Cell::new(0),
            session: None,
            said: RefCell::default(),
            _profile: profile,
        };
        let page = reader.call("Target.createTarget", json!({ "url": "about:blank" }));
        let attach = json!({ "targetId": page["targetId"], "flatten": true });
        reader.session =
            reader.call("Target.attachToTarget", attach)["sessionId"].as_str().map(str::to_owned);
        // These domains report what the page loads and complains of.
        for domain in ["Page", "Runtime", "Log", "Network"] {
            reader.call(&format!("{domain}.enable"), json!({}));
        }
        reader.call("Emulation.setFocusEmulationEnabled", json!({ "enabled": true }));
        // This turns off smooth scrolling, which would move what the mouse points at.
        reader.medium("", "light");
        reader.deadline = Instant::now() + Duration::from_mins(2);
        reader
    }

    /// Starts a browser with this page.
    pub(crate) fn of(file: &Path) -> Self {
        let reader = Self::start();
        reader.open(file, "");
        reader
    }

    /// Asks, and returns the answer, or what is wrong with the question.
    fn try_call(&self, method: &str, params: Value) -> Result<Value, Value> {
        self.asked.update(|asked| asked + 1);
        let mut question = json!({ "id": self.asked.get(), "method": method });
        question["params"] = params;
        if let Some(session) = &self.session {
            question["sessionId"] = json!(session);
        }
        let mut socket = self.socket.borrow_mut();
        socket.get_mut().write_all(format!("{question}\0").as_bytes()).unwrap();
        loop {
            let left =
                self.deadline.checked_duration_since(Instant::now()).expect("a page that is read in time");
            socket.get_ref().set_read_timeout(Some(left)).unwrap();
            let mut message = Vec::new();
            socket.read_until(0, &mut message).expect("an answer in time");
            assert_eq!(message.pop(), Some(0), "Chromium ended before it answered {method}");
            let mut message: Value = serde_json::from_slice(&message).unwrap();
            if message["id"] == question["id"] {
                return if message["error"].is_null() { Ok(message["result"].take()) } else { Err(message) };
            }
            let about = &message["params"];
            self.said.borrow_mut().push(match message["method"].as_str() {
                Some("Network.requestWillBeSent") => {
                    format!("request {}", about["request"]["url"].as_str().unwrap())
                }
                Some("Runtime.exceptionThrown") => format!("exception {}", about["exceptionDetails"]),
                Some("Runtime.consoleAPICalled") => format!("console {}", about["args"]),
                Some("Log.entryAdded") => format!("log {}", about["entry"]["text"]),
                _ => continue,
            });
        }
    }

    fn call(&self, method: &str, params: Value) -> Value {
        self.try_call(method, params).unwrap_or_else(|error| panic!("{method}: {error}"))
    }

    /// Returns the value of an expression, or of what it promises.
    fn evaluate<T: DeserializeOwned>(&self, expression: &str) -> Result<T, String> {
        let params = json!({ "expression": expression, "returnByValue": true, "awaitPromise": true });
        let mut answer = self.try_call("Runtime.evaluate", params).map_err(|error| error.to_string())?;
        if !answer["exceptionDetails"].is_null() {
            return Err(answer["exceptionDetails"].to_string());
        }
        serde_json::from_value(answer["result"]["value"].take()).map_err(|error| error.to_string())
    }

    /// Opens a file at a fragment.
    pub(crate) fn open(&self, file: &Path, fragment: &str) {
        // Chromium does not load an open page again for another fragment, so a blank page comes first.
        for url in ["about:blank".to_owned(), format!("file://{}{fragment}", file.display())] {
            self.call("Page.navigate", json!({ "url": url }));
            self.until(&format!("location.href === {url:?} && document.readyState === 'complete'"));
        }
    }

    /// Opens the folded sections with these ids.
    pub(crate) fn unfold(&self, sections: &[&str]) {
        for id in sections {
            self.click(&format!("#{id} > details > summary"));
            self.until(&format!("document.querySelector('#{id} > details').open"));
        }
        self.settle();
    }

    /// Waits until this expression is true. The page may change meanwhile, for instance because of a link.
    pub(crate) fn until(&self, expression: &str) {
        let deadline = Instant::now() + Duration::from_mins(1);
        // Between two pages there is no document to ask.
        while self.evaluate(expression) != Ok(true) {
            assert!(Instant::now() < deadline, "{expression} never becomes true");
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// Returns what the browser was asked to load, and its complaints, since the last call.
    pub(crate) fn said(&self) -> Vec<String> {
        self.said.take()
    }

    /// Returns the value of an expression.
    pub(crate) fn ask<T: DeserializeOwned>(&self, expression: &str) -> T {
        self.evaluate(expression).unwrap_or_else(|error| panic!("{expression}: {error}"))
    }

    /// Returns the text of the first element that a selector finds.
    pub(crate) fn text(&self, selector: &str) -> String {
        self.ask(&format!("document.querySelector({selector:?}).textContent"))
    }

    /// Returns a property of the computed style of the first element that a selector finds.
    pub(crate) fn style(&self, selector: &str, property: &str) -> String {
        self.ask(&format!("getComputedStyle(document.querySelector({selector:?})).{property}"))
    }

    /// Returns the names of the picture's lanes.
    pub(crate) fn lanes(&self) -> Vec<String> {
        self.ask(
            "[...document.querySelectorAll('main .lane')].map((lane) => lane.getAttribute('aria-label'))",
        )
    }

    /// Sets the window's width, and waits until the page is laid out again.
    pub(crate) fn width(&self, width: i64) {
        let metrics = json!({ "width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false });
        self.call("Emulation.setDeviceMetricsOverride", metrics);
        self.settle();
    }

    /// Sets the medium (empty for the screen) and the colours that the reader prefers.
    pub(crate) fn medium(&self, medium: &str, scheme: &str) {
        let features = json!([
            { "name": "prefers-color-scheme", "value": scheme },
            { "name": "prefers-reduced-motion", "value": "reduce" },
        ]);
        self.call("Emulation.setEmulatedMedia", json!({ "media": medium, "features": features }));
        self.settle();
    }

    /// Waits for two frames. Then the page has drawn everything that depends on its size.
    pub(crate) fn settle(&self) {
        let frames =
            "new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => done(true))))";
        // This fails after a link was followed, because the old document is gone.
        let _ = self.evaluate::<bool>(frames);
    }

    /// Presses a key, wherever the focus is.
    pub(crate) fn press(&self, key: &str, modifiers: i64) {
        for kind in ["rawKeyDown", "keyUp"] {
            // The browser itself reacts to the codes of these keys.
            let code = match key {
                "Tab" => 9,
                "Enter" => 13,
                _ => 0,
            };
            let event =
                json!({ "type": kind, "key": key, "windowsVirtualKeyCode": code, "modifiers": modifiers });
            self.call("Input.dispatchKeyEvent", event);
        }
    }

    /// Scrolls to the first element that a selector finds, and sends a mouse event to the middle of the element.
    pub(crate) fn mouse(&self, selector: &str, kind: &str, change: MouseInput) {
        let place = format!(
            "(() => {{ const one = document.querySelector({selector:?}); one.scrollIntoView({{ block: 'center', behavior: 'instant' }}); \
             const box = one.getBoundingClientRect(); return [box.left + box.width / 2, box.top + box.height / 2]; }})()"
        );
        let [x, y]: [f64; 2] = self.ask(&place);
        let held = i64::from(change.held);
        let event = json!({
            "type": kind, "x": x + change.by, "y": y, "deltaX": 0, "deltaY": change.wheel,
            "button": if change.held { "left" } else { "none" }, "buttons": held, "clickCount": held,
            "modifiers": change.modifiers,
        });
        self.call("Input.dispatchMouseEvent", event);
        self.settle();
    }

    /// Moves the mouse over an element.
    pub(crate) fn point(&self, selector: &str) {
        self.mouse(selector, "mouseMoved", MouseInput::default());
    }

    pub(crate) fn click(&self, selector: &str) {
        let held = MouseInput { held: true, ..MouseInput::default() };
        self.point(selector);
        self.mouse(selector, "mousePressed", held);
        self.mouse(selector, "mouseReleased", held);
    }

    /// Prints the page to a PDF file, and returns the file's content.
    pub(crate) fn pdf(&self, name: &str) -> Vec<u8> {
        let made =
            self.call("Page.printToPDF", json!({ "preferCSSPageSize": true, "printBackground": true }));
        let made = BASE64_STANDARD.decode(made["data"].as_str().unwrap()).unwrap();
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("page");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join(name), &made).unwrap();
        made
    }
}

/// The details of a mouse event.
#[derive(Clone, Copy, Default)]
pub(crate) struct MouseInput {
    /// How many pixels to the right of the element's middle the mouse is.
    pub(crate) by: f64,
    /// The button is down.
    pub(crate) held: bool,
    /// Pixels that the wheel turns; negative away from the reader.
    pub(crate) wheel: f64,
    pub(crate) modifiers: i64,
}
