//! A list of URLs of which some do not work.

#![allow(clippy::unwrap_used)] // everything here is a test

use futures::FutureExt;
use klamm_http::{
    StatusCode,
    client::default_tls,
    server::{Body, Handler, Mode, Request, Response, Server, Socket},
};
use klamm_registry_client::{Credentials, Error, Http, Registry, Transport};
use klamm_world::real::{unused_port, world};
use std::{
    future::pending,
    io,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::net::TcpListener;

#[derive(Clone, Copy, Debug)]
enum Habit {
    Works,
    Down,
    Silent,
    Slow,
    Unavailable,
    Cuts,
    CutsChanges,
}

struct Fake {
    url: String,
    /// The method of each request, and its credentials.
    seen: Arc<Mutex<Vec<String>>>,
}

impl Fake {
    async fn start(habit: Habit) -> Self {
        let seen = Arc::new(Mutex::new(Vec::new()));
        if let Habit::Down = habit {
            return Self { url: format!("http://ann:hunter2@127.0.0.1:{}", unused_port().unwrap()), seen };
        }

        let log = Arc::clone(&seen);
        let handler: Handler = Arc::new(move |request| {
            let login = request.headers().get("authorization").map_or("", |value| value.to_str().unwrap());
            log.lock().unwrap().push(format!("{} {login}", request.method()).trim().to_owned());
            answer(habit, request).boxed()
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let server = Server::new(world(), "test");
        tokio::spawn(async move { server.serve(&mut Socket(&listener), Mode::KeepAlive, handler).await });
        Self { url, seen }
    }

    fn count(&self, request: &str) -> usize {
        self.seen.lock().unwrap().iter().filter(|seen| *seen == request).count()
    }
}

async fn answer(habit: Habit, request: Request) -> Response {
    let mut response = Response::new("[]".into());
    match habit {
        Habit::Works | Habit::Down => {}
        Habit::CutsChanges if request.method() == "GET" => {}
        Habit::Silent => pending().await,
        Habit::Slow => tokio::time::sleep(Duration::from_millis(1500)).await,
        Habit::Unavailable => *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE,
        Habit::Cuts | Habit::CutsChanges => {
            let cut = async {
                tokio::task::yield_now().await; // the headers leave first
                Err::<String, _>(io::Error::other("cut"))
            };
            *response.body_mut() = Body::from_stream(cut.into_stream());
        }
    }
    response
}

/// The time limit is an hour, so a test fails if the client waits for it.
async fn pair(first: Habit, second: Habit) -> (Http, Fake, Fake) {
    let first = Fake::start(first).await;
    let second = Fake::start(second).await;
    let urls = format!("{}/, {},", first.url, second.url);
    (Http::new(&urls, default_tls(Vec::new()), None, Duration::from_secs(3600)).unwrap(), first, second)
}

async fn status(http: &mut Http, method: &str) -> Result<u16, Error> {
    let sent =
        tokio::time::timeout(Duration::from_secs(60), http.send(method, "/subjects", Vec::new())).await;
    sent.unwrap().map(|reply| reply.status)
}

#[tokio::test]
async fn requests_reach_the_server_that_works() {
    for habit in [Habit::Down, Habit::Silent, Habit::Unavailable, Habit::Cuts] {
        for method in ["GET", "POST"] {
            let (mut http, bad, good) = pair(habit, Habit::Works).await;
            assert_eq!(status(&mut http, method).await.unwrap(), 200, "{habit:?} {method}");
            assert_eq!((bad.count("POST"), good.count("POST")), (0, usize::from(method == "POST")));
        }
    }
}

#[tokio::test]
async fn all_users_stay_with_the_server_that_answers() {
    let (shared, bad, good) = pair(Habit::Silent, Habit::Works).await;
    for user in 0..20 {
        status(&mut shared.for_user(Some(&Credentials::Bearer(user.to_string()))), "GET").await.unwrap();
        assert_eq!(good.count(&format!("GET Bearer {user}")), 1);
    }
    // On a busy machine, the good server can lose its head start now and then.
    assert!(bad.seen.lock().unwrap().len() < 10);
}

#[tokio::test]
async fn a_slow_server_is_not_given_up() {
    let (mut http, ..) = pair(Habit::Slow, Habit::Silent).await;
    assert_eq!(status(&mut http, "GET").await.unwrap(), 200);
}

#[tokio::test]
async fn a_change_with_an_unknown_outcome_is_not_repeated() {
    let (mut http, first, second) = pair(Habit::CutsChanges, Habit::CutsChanges).await;
    assert!(status(&mut http, "DELETE").await.is_err());
    assert_eq!(first.count("DELETE") + second.count("DELETE"), 1);
}

#[tokio::test]
async fn without_a_working_server_the_causes_are_reported() {
    let (mut http, ..) = pair(Habit::Unavailable, Habit::Down).await;
    assert_eq!(status(&mut http, "GET").await.unwrap(), 503);

    let (mut http, ..) = pair(Habit::Down, Habit::Down).await;
    let error = status(&mut http, "POST").await.unwrap_err().to_string();
    assert_eq!(error.matches("no answer from the registry at http://127.0.0.1:").count(), 2, "{error}");
    assert!(!error.contains("hunter2"), "{error}");
}

#[tokio::test]
async fn a_subject_of_dots_does_not_change_the_whole_registry() {
    let (http, server, _) = pair(Habit::Works, Habit::Down).await;
    assert_eq!(Registry(http).set_mode(".", Some("READONLY")).await.unwrap_err().status(), Some(400));
    assert_eq!(server.count("PUT"), 0);
}
