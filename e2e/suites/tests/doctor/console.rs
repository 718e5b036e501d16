//! A console as a process, and what its pages show to users with few permissions.

use crate::patient::{Patient, SOON};
use klamm_launcher::unused_port;
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    process::{Child, Stdio},
    time::{Duration, Instant},
};

pub struct Console {
    process: Child,
    port: u16,
}

impl Console {
    pub fn start(patient: &Patient, options: &[&str]) -> Self {
        let port = unused_port().unwrap();
        let mut command = patient.command(&["console", "--listen", &format!("127.0.0.1:{port}")]);
        let mut process = command.args(options).stdout(Stdio::piped()).spawn().unwrap();

        let mut ready = String::new();
        BufReader::new(process.stdout.as_mut().unwrap()).read_line(&mut ready).unwrap();
        assert!(ready.starts_with("The console is at"), "{ready}");
        Self { process, port }
    }

    fn send(&self, request: &str, header: &str, body: &str) -> TcpStream {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let head = format!("{request} HTTP/1.0\r\nhost: localhost\r\n{header}content-length: {}", body.len());
        stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).unwrap();
        stream
    }

    fn ask(&self, request: &str, header: &str, body: &str) -> String {
        let mut response = String::new();
        self.send(request, header, body).read_to_string(&mut response).unwrap();
        response
    }

    /// Returns the text of a page, without its markup. `login` is empty, or from [`Console::log_in`].
    pub fn text(&self, path: &str, login: &str) -> String {
        let response = self.ask(&format!("GET {path}"), login, "");
        without_markup(response.split_once("</h1>").map_or(&response, |(_, main)| main))
    }

    /// Returns the text of the overview after the first event of its stream. A slow page lacks the groups.
    pub fn overview(&self) -> String {
        let mut lines = BufReader::new(self.send("GET /stream", "", "")).lines().map(Result::unwrap);
        let event = lines.find(|line| line.contains(r#"id=\"summary\""#)).unwrap();
        let event: Value = serde_json::from_str(event.strip_prefix("data: ").unwrap()).unwrap();
        without_markup(event["parts"].as_str().unwrap())
    }

    fn log_in(&self, user: &str, password: &str) -> String {
        let encoded: String = password.bytes().map(|byte| format!("%{byte:02x}")).collect();
        let response = self.ask("POST /login", "", &format!("user={user}&password={encoded}"));
        let cookie = response.lines().find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next());
        format!("cookie: {}\r\n", cookie.unwrap_or_default())
    }
}

fn without_markup(html: &str) -> String {
    let pieces = html.split('<').map(|piece| piece.split_once('>').map_or(piece, |(_, text)| text));
    pieces.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ")
}

impl Drop for Console {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Returns the URL of a worker whose only task has failed. Each text that not everybody may see has `PRIVATE` in it.
fn start_worker() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let task = json!({"id": 0, "state": "FAILED", "trace": "Duplicate entry PRIVATE-record"});
    let status = json!({"connector": {"state": "RUNNING"}, "tasks": [task], "type": "sink"});
    let config =
        json!({"connector.class": "a.JdbcSink", "harmless.name": "PRIVATE-setting", "pin": "PRIVATE-pin"});
    let info = json!({"config": config});

    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let (code, body) = match head.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default()
            {
                "/connectors/wages" => (200, info.clone()),
                "/connector-plugins/a.JdbcSink/config" => (200, json!([{"name": "pin", "type": "PASSWORD"}])),
                "/connectors/wages/status" => (200, status.clone()),
                "/connectors?expand=status&expand=info" => {
                    (200, json!({"wages": {"status": status, "info": info}}))
                }
                _ => (500, json!({"message": "cannot resolve PRIVATE-refusal"})),
            };
            let _ = write!(stream, "HTTP/1.0 {code} X\r\n\r\n{body}");
        }
    });
    url
}

#[test]
fn settings_and_errors_of_connectors_need_alter() {
    let patient = Patient::up("rights", "", &["--brokers", "1", "--secure"]);
    let settings = "--command-config=.klamm/quickstart/client.properties";
    std::fs::write(patient.folder.join("password"), "tea").unwrap();
    patient.succeed(&["users", "set", "monitor", "--password-file=password", settings]);
    for operation in ["Describe", "DescribeConfigs"] {
        patient.succeed(&[
            "acls",
            "add",
            "--allow-principal=monitor",
            "--cluster",
            "--operation",
            operation,
            settings,
        ]);
    }

    let console = Console::start(&patient, &[settings, "--connect", &start_worker()]);
    let password = std::fs::read_to_string(patient.folder.join(".klamm/quickstart/admin.password")).unwrap();
    let logins = [console.log_in("admin", password.trim()), console.log_in("monitor", "tea")];

    for (path, for_all, for_admin) in [
        ("/connectors", "wages Failed 0 of 1 running", ""),
        ("/connectors/wages", "State Failed", "PRIVATE-record Settings Setting Value"),
        ("/connectors/wages", "JdbcSink", "PRIVATE-setting"),
        ("/connectors/wages", "JdbcSink", "pin hidden"),
        ("/connectors/other", "Kafka Connect", "PRIVATE-refusal"),
        ("/", "Degraded: Connector wages has failed", "PRIVATE-record"),
    ] {
        let began = Instant::now();
        loop {
            let [admin, monitor] = logins.each_ref().map(|login| console.text(path, login));
            assert!(!monitor.contains("PRIVATE"), "{monitor}");
            if monitor.contains(for_all) && admin.contains(for_all) && admin.contains(for_admin) {
                break;
            }
            assert!(began.elapsed() < SOON, "{path}:\n{admin}\n{monitor}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}
