//! The meaning of ZooKeeper's error codes for a request, as documented in its class `KeeperException`.

use coordination_core::Answer;
use zookeeper_client::Error;

/// Why no session begins where the servers reject the login.
pub(super) const LOGIN_REJECTED: &str = "the servers reject the login; check the user and the password in zk://USER:PASSWORD@..., and add ?auth=sasl if the servers demand SASL";

/// The answer that an error stands for.
pub(super) fn from_error(error: Error) -> Answer {
    let refused = |why: &str| Answer::Refused(why.to_owned());
    let delayed = |why: &str| Answer::Delayed(why.to_owned());
    match error {
        Error::NodeExists => Answer::Taken,
        Error::NoNode => Answer::Missing,
        Error::NoAuth | Error::InvalidAcl => refused(
            "no permission; log in as the user who created the path (zk://USER:PASSWORD@...), or choose \
                 another path",
        ),
        Error::AuthFailed => refused(LOGIN_REJECTED),
        Error::NoChildrenForEphemerals => refused("the node above it is temporary; choose another path"),
        Error::NotEmpty => refused("the node has children; remove them"),
        Error::Unimplemented => refused("the servers do not support this request; use ZooKeeper 3.4 or later"),
        Error::BadArguments(_) | Error::MarshallingError => refused(&error.to_string()),
        Error::QuotaExceeded => delayed(
            "the quota of the path is used up; raise it with \"setquota\" of zkCli.sh, or delete it with \"delquota\"",
        ),
        Error::Throttled => delayed("the servers are overloaded and reject requests"),
        Error::NotReadOnly => delayed("the server is cut off from the others and accepts no changes"),
        Error::UnexpectedErrorCode(code) => from_code(code),
        Error::UnexpectedError(_) | Error::UnmarshalError { .. } => delayed(&format!("unexpected answer: {error}")),
        // The connection is gone, or the session: nobody knows what became of the request.
        _ => Answer::Lost,
    }
}

/// The answer that a code stands for that the client library doesn't know.
fn from_code(code: i32) -> Answer {
    let why = match code {
        -1 => "the server reports a system error; see its log",
        -2 | -3 => "the server reports inconsistent data; see its log",
        -7 | -122 => "the server did not complete the request in time",
        -13 | -14 => "the ensemble is being reconfigured",
        -120 => {
            return Answer::Refused(
                "the servers give only local sessions, which cannot own temporary nodes; set \
                 localSessionsUpgradingEnabled=true in zoo.cfg, or remove localSessionsEnabled"
                    .to_owned(),
            );
        }
        _ => return Answer::Delayed(format!("the server reports error {code}, which this version does not know")),
    };
    Answer::Delayed(why.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zookeeper::{SESSION_TIMEOUT, client::Client, test_server::Server};
    use coordination_core::{Mode, Request};

    /// The client's answer to an error code of the server.
    async fn answer_to(code: i32) -> Answer {
        let server = Server::start().await;
        let address = server.address();
        let asked = async {
            let client = Client::begin(&address, SESSION_TIMEOUT).await.unwrap();
            server.answer_with(code);
            let path = "/proffer/x".to_owned();
            let data = vec![1];
            client.ask(Request::Create { path, data, mode: Mode::Ephemeral }).await
        };
        server.serve(asked).await
    }

    #[tokio::test]
    async fn every_documented_code_is_handled_by_its_meaning() {
        assert_eq!(answer_to(-110).await, Answer::Taken);
        assert_eq!(answer_to(-101).await, Answer::Missing);
        // The session is over or belongs to another server now.
        for code in [-112, -118, -4] {
            assert!(matches!(answer_to(code).await, Answer::Lost | Answer::Delayed(_)), "{code}");
        }
        let refused = [
            (-5, "marshal"),
            (-6, "do not support"),
            (-8, "bad arguments"),
            (-102, "no permission"),
            (-108, "temporary"),
            (-111, "has children"),
            (-114, "no permission"),
            (-120, "localSessionsUpgradingEnabled"),
        ];
        for (code, words) in refused {
            let answer = answer_to(code).await;
            assert!(matches!(&answer, Answer::Refused(why) if why.contains(words)), "{code}: {answer:?}");
        }
        let delayed = [
            (-1, "system error"),
            (-2, "inconsistent"),
            (-3, "inconsistent"),
            (-7, "in time"),
            (-13, "reconfigured"),
            (-14, "reconfigured"),
            (-119, "cut off"),
            (-122, "in time"),
            (-125, "setquota"),
            (-127, "overloaded"),
            (-999, "error -999"),
        ];
        for (code, words) in delayed {
            let answer = answer_to(code).await;
            assert!(matches!(&answer, Answer::Delayed(why) if why.contains(words)), "{code}: {answer:?}");
        }
    }
}
