//! The handler of a route. All routes share this one type, because axum's code is compiled for each type of handler.

use super::{Answer, Request, http::to_response, secrets::conceal};
use crate::worker::Worker;
use axum::{
    extract::{FromRequestParts, RawPathParams},
    handler::Handler,
    response::Response,
};
use futures::future::BoxFuture;

#[derive(Clone, Copy)]
pub(super) enum Action {
    Now(fn(&Worker, &Request) -> Answer),
    Later(for<'a> fn(&'a Worker, &'a Request) -> BoxFuture<'a, Answer>),
}

impl Handler<Self, ()> for Action {
    type Future = BoxFuture<'static, Response>;

    fn call(self, routed: axum::extract::Request, (): ()) -> Self::Future {
        Box::pin(async move {
            let (mut head, _) = routed.into_parts();
            let mut request: Request =
                head.extensions.remove().expect("the router is only called with this extension");

            let parameters = RawPathParams::from_request_parts(&mut head, &()).await;
            for (key, value) in parameters.iter().flatten() {
                match key {
                    "name" => request.name = value.to_owned(),
                    "task" => request.task = value.to_owned(),
                    _ => {}
                }
            }

            let answer = match self {
                Self::Now(action) => action(&request.worker, &request),
                Self::Later(action) => action(&request.worker, &request).await,
            };
            to_response(conceal(&request, answer), &request.host)
        })
    }
}
