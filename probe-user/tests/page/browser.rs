//! A Chromium that reads one page, and its complaints about the page.

use std::{
    future::Future,
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    process::{ChildStdin, ChildStdout, Command},
    sync::Mutex,
    time::timeout,
};

/// The bits of modifier keys in the protocol.
pub(crate) const SHIFT: i64 = 8;
pub(crate) const CONTROL: i64 = 2;

/// An open page.
pub(crate) struct Reader(Mutex<Browser>);

/// Chromium's debugging protocol: JSON messages, each ended by a zero byte. The crates for it take a sixth of the time to build
/// the tests.
struct Browser {
    to: ChildStdin,
    from: BufReader<ChildStdout>,
    /// The number of the last question.
    asked: u64,
    /// The page that questions are about.
    session: Option<String>,
    said: Vec<String>,
}

/// Chromium reads the protocol from descriptor 3 and writes it to descriptor 4.
const CHROMIUM: &str = r#"exec chromium "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1"#;

/// Opens a browser with an empty profile of its own, and closes it when `read` is done.
pub(crate) async fn with_reader<F: Future<Output = ()>>(read: impl FnOnce(Reader) -> F) {
    let profile = tempfile::tempdir().unwrap();
    let mut chromium = Command::new("sh");
    chromium.args(["-c", CHROMIUM, "chromium", "--headless", "--remote-debugging-pipe"]);
    // Chromium's own sandbox needs user namespaces or a setuid helper; root has neither. It reads our own files.
    chromium.args(["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--force-color-profile=srgb"]);
    chromium.args([
        "--no-first-run",
        "--disable-background-networking",
        "--disable-sync",
        "--hide-scrollbars",
    ]);
    chromium.arg("--window-size=1250,900").arg(format!("--user-data-dir={}", profile.path().display()));
    let mut chromium =
        chromium.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let (to, from) = (chromium.stdin.take().unwrap(), BufReader::new(chromium.stdout.take().unwrap()));
    let mut browser = Browser { to, from, asked: 0, session: None, said: Vec::new() };
    // The limits are long, because slow machines start and read slowly. If something never comes, the test fails.
    timeout(Duration::from_mins(1), browser.attach()).await.expect("a Chromium that starts");
    let reader = Reader(Mutex::new(browser));
    // This turns off smooth scrolling, which would move what the mouse points at.
    reader.medium("", "light").await;
    timeout(Duration::from_mins(2), read(reader)).await.expect("a page that is read");
    // Chromium ends when the other end of its pipe is closed.
    timeout(Duration::from_mins(1), chromium.wait()).await.expect("a Chromium that ends").unwrap();
}

impl Browser {
    /// Opens a page, and turns on the messages about what it loads and complains of.
    async fn attach(&mut self) {
        let page = self.call("Target.createTarget", json!({ "url": "about:blank" })).await.unwrap();
        let attach = json!({ "targetId": page["targetId"], "flatten": true });
        let session = self.call("Target.attachToTarget", attach).await.unwrap();
        self.session = session["sessionId"].as_str().map(str::to_owned);
        for domain in ["Page", "Runtime", "Log", "Network"] {
            self.call(&format!("{domain}.enable"), json!({})).await.unwrap();
        }
        self.call("Emulation.setFocusEmulationEnabled", json!({ "enabled": true })).await.unwrap();
    }

    /// Asks, and returns the answer, or what is wrong with the question.
    async fn call(&mut self, method: &str, params: Value) -> Result<Value, Value> {
        self.asked += 1;
        let mut question = json!({ "id": self.asked, "method": method, "params": params });
        if let Some(session) = &self.session {
            question["sessionId"] = json!(session);
        }
        self.to.write_all(format!("{question}\0").as_bytes()).await.unwrap();
        loop {
            let mut message = Vec::new();
            self.from.read_until(0, &mut message).await.unwrap();
            assert_eq!(message.pop(), Some(0), "Chromium ended before it answered {method}");
            let mut message: Value = serde_json::from_slice(&message).unwrap();
            if message["id"] == self.asked {
                return if message["error"].is_null() { Ok(message["result"].take()) } else { Err(message) };
            }
            let about = &message["params"];
            self.said.extend(match message["method"].as_str() {
                Some("Network.requestWillBeSent") => {
                    Some(format!("request {}", about["request"]["url"].as_str().unwrap()))
                }
                Some("Runtime.exceptionThrown") => Some(format!("exception {}", about["exceptionDetails"])),
                Some("Runtime.consoleAPICalled") => Some(format!("console {}", about["args"])),
                Some("Log.entryAdded") => Some(format!("log {}", about["entry"]["text"])),
                _ => None,
            });
        }
    }
}

impl Reader {
    async fn call(&self, method: &str, params: Value) -> Value {
        let answer = self.0.lock().await.call(method, params).await;
        answer.unwrap_or_else(|error| panic!("{method}: {error}"))
    }

    /// Returns the value of an expression, or of what it promises.
    async fn evaluate<T: DeserializeOwned>(&self, expression: &str) -> Result<T, String> {
        let params = json!({ "expression": expression, "returnByValue": true, "awaitPromise": true });
        let answer = self.0.lock().await.call("Runtime.evaluate", params).await;
        let mut answer = answer.map_err(|error| error.to_string())?;
        if !answer["exceptionDetails"].is_null() {
            return Err(answer["exceptionDetails"].to_string());
        }
        serde_json::from_value(answer["result"]["value"].take()).map_err(|error| error.to_string())
    }

    /// Opens a file at a fragment.
    pub(crate) async fn open(&self, file: &Path, fragment: &str) {
        // Chromium does not load an open page again for another fragment, so a blank page comes first.
        for url in ["about:blank".to_owned(), format!("file://{}{fragment}", file.display())] {
            self.call("Page.navigate", json!({ "url": url })).await;
            self.until(&format!("location.href === {url:?} && document.readyState === 'complete'")).await;
        }
    }

    /// Waits until this expression is true. The page may change meanwhile, for instance because of a link.
    pub(crate) async fn until(&self, expression: &str) {
        let deadline = Instant::now() + Duration::from_secs(20);
        // Between two pages there is no document to ask.
        while self.evaluate(expression).await != Ok(true) {
            assert!(Instant::now() < deadline, "{expression} never becomes true");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Returns what the browser was asked to load, and its complaints, since the last call.
    pub(crate) async fn said(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().await.said)
    }

    /// Returns the value of an expression.
    pub(crate) async fn ask<T: DeserializeOwned>(&self, expression: &str) -> T {
        self.evaluate(expression).await.unwrap_or_else(|error| panic!("{expression}: {error}"))
    }

    /// Sets the window's width, and waits until the page is laid out again.
    pub(crate) async fn width(&self, width: i64) {
        let metrics = json!({ "width": width, "height": 900, "deviceScaleFactor": 1, "mobile": false });
        self.call("Emulation.setDeviceMetricsOverride", metrics).await;
        self.settle().await;
    }

    /// Sets the medium (empty for the screen) and the colours that the reader prefers.
    pub(crate) async fn medium(&self, medium: &str, scheme: &str) {
        let features = json!([
            { "name": "prefers-color-scheme", "value": scheme },
            { "name": "prefers-reduced-motion", "value": "reduce" },
        ]);
        self.call("Emulation.setEmulatedMedia", json!({ "media": medium, "features": features })).await;
        self.settle().await;
    }

    /// Waits for two frames. Then the page has drawn everything that depends on its size.
    pub(crate) async fn settle(&self) {
        let frames =
            "new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => done(true))))";
        // This fails after a link was followed, because the old document is gone.
        let _ = self.evaluate::<bool>(frames).await;
    }

    /// Presses a key, wherever the focus is.
    pub(crate) async fn press(&self, key: &str, modifiers: i64) {
        for kind in ["rawKeyDown", "keyUp"] {
            // The browser itself reacts to the codes of these keys.
            let code = match key {
                "Tab" => 9,
                "Enter" => 13,
                _ => 0,
            };
            let event =
                json!({ "type": kind, "key": key, "windowsVirtualKeyCode": code, "modifiers": modifiers });
            self.call("Input.dispatchKeyEvent", event).await;
        }
    }

    /// Scrolls to the first element that a selector finds, and sends a mouse event to the middle of the element.
    pub(crate) async fn mouse(&self, selector: &str, kind: &str, change: MouseInput) {
        let place = format!(
            "(() => {{ const one = document.querySelector({selector:?}); one.scrollIntoView({{ block: 'center', behavior: 'instant' }}); \
             const box = one.getBoundingClientRect(); return [box.left + box.width / 2, box.top + box.height / 2]; }})()"
        );
        let [x, y]: [f64; 2] = self.ask(&place).await;
        let held = i64::from(change.held);
        let event = json!({
            "type": kind, "x": x + change.by, "y": y, "deltaX": 0, "deltaY": change.wheel,
            "button": if change.held { "left" } else { "none" }, "buttons": held, "clickCount": held,
            "modifiers": change.modifiers,
        });
        self.call("Input.dispatchMouseEvent", event).await;
        self.settle().await;
    }

    /// Moves the mouse over an element.
    pub(crate) async fn point(&self, selector: &str) {
        self.mouse(selector, "mouseMoved", MouseInput::default()).await;
    }

    pub(crate) async fn click(&self, selector: &str) {
        let held = MouseInput { held: true, ..MouseInput::default() };
        self.point(selector).await;
        self.mouse(selector, "mousePressed", held).await;
        self.mouse(selector, "mouseReleased", held).await;
    }

    /// Stores a picture of the whole page, for people to look at.
    pub(crate) async fn screenshot(&self, name: &str) {
        let size = self.call("Page.getLayoutMetrics", json!({})).await["cssContentSize"].take();
        let whole = json!({ "x": 0, "y": 0, "width": size["width"], "height": size["height"], "scale": 1 });
        self.keep(name, "Page.captureScreenshot", json!({ "clip": whole, "captureBeyondViewport": true }))
            .await;
    }

    /// Prints the page to a PDF file, and returns the file's content.
    pub(crate) async fn pdf(&self, name: &str) -> Vec<u8> {
        self.keep(name, "Page.printToPDF", json!({ "preferCSSPageSize": true, "printBackground": true }))
            .await
    }

    /// Stores the file that the browser makes, and returns its content.
    async fn keep(&self, name: &str, method: &str, params: Value) -> Vec<u8> {
        let made = self.call(method, params).await;
        let made = BASE64_STANDARD.decode(made["data"].as_str().unwrap()).unwrap();
        std::fs::write(kept(name), &made).unwrap();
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

/// Returns the path for a picture that people can look at, below `target/tmp/page`.
fn kept(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("page");
    std::fs::create_dir_all(&folder).unwrap();
    folder.join(name)
}
