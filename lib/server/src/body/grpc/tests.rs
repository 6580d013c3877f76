use super::*;
use crate::{origin_check::OriginCheck, serve::guarded};
use axum::Router;
use proffer_proto::v1;
use proptest::{collection::vec, prelude::*};
use prost::Message;
use tonic::Code;
use tower::ServiceExt;

const ACCEPT: &str = "/proffer.v1.SchedulerService/Accept";
const KILL: &str = "/proffer.v1.SchedulerService/Kill";

/// A request that launches these tasks, each on its own offer or all on one.
fn accept(offers: usize, tasks: Vec<v1::TaskInfo>) -> Vec<u8> {
    let operation = Some(v1::operation::Operation::Launch(v1::Launch { tasks, ..Default::default() }));
    let one = v1::OfferAcceptance {
        offer_ids: vec!["O-12345".into()],
        operations: vec![v1::Operation { operation }],
        ..Default::default()
    };
    v1::AcceptRequest { accepts: vec![one; offers], ..Default::default() }.encode_to_vec()
}

fn empty_tasks(count: usize) -> Vec<u8> {
    accept(1, vec![v1::TaskInfo::default(); count])
}

fn kill(id: &str, count: usize) -> Vec<u8> {
    v1::KillRequest { task_ids: vec![id.to_owned(); count], ..Default::default() }.encode_to_vec()
}

fn framed(message: &[u8]) -> Vec<u8> {
    [&[0], &u32::try_from(message.len()).unwrap().to_be_bytes()[..], message].concat()
}

#[test]
fn many_empty_elements_are_refused() {
    assert_eq!(check(ACCEPT, &empty_tasks(50_000)).unwrap_err().code(), Code::OutOfRange);
    assert_eq!(check(KILL, &kill("", 200_000)).unwrap_err().code(), Code::OutOfRange);
}

#[test]
fn large_real_requests_pass() {
    let resource = |name: &str| v1::Resource { name: name.into(), ..Default::default() };
    let pairs = |count| (0..count).map(|number| (format!("V{number}"), "1".to_owned())).collect();
    let command = v1::Command { arguments: vec!["-v".into(); 20], environment: pairs(20), ..Default::default() };
    let task = v1::TaskInfo {
        resources: ["cpus", "mem", "disk", "ports"].map(resource).into(),
        command: Some(command),
        labels: pairs(3),
        // The content of bytes is not scanned.
        data: [0x0a, 0].repeat(20),
        ..Default::default()
    };
    check(ACCEPT, &accept(5000, vec![task])).unwrap();
    check(KILL, &kill("shop_web.00000000-0000-4000-8000-000000000001", 85_000)).unwrap();
}

#[test]
fn the_estimate_of_a_task_is_near_its_size() {
    let each = SCHEMA.memory(ACCEPT, &empty_tasks(1000)).unwrap() / 1000;
    assert!((size_of::<v1::TaskInfo>()..2 * size_of::<v1::TaskInfo>()).contains(&each), "{each}");
    check(ACCEPT, &empty_tasks(SCANNED_BYTES_MIN / 2)).unwrap();
}

/// The decoder would read the inner field before it notices the error.
#[test]
fn a_field_that_is_longer_than_its_message_is_refused() {
    assert_eq!(check(ACCEPT, &[0x1a, 2, 0x12, 2, 0x12, 0]).unwrap_err().code(), Code::InvalidArgument);
}

#[tokio::test]
async fn a_server_never_gets_a_whole_refused_message() {
    let read = async |body: Body| match axum::body::to_bytes(body, usize::MAX).await {
        Ok(_) => Status::ok("").into_http::<Body>(),
        Err(error) => Status::from_error(error.into()).into_http(),
    };
    let router = guarded(OriginCheck::default(), Router::new().fallback(read));
    for (tasks, code) in [(10_000, Code::Ok), (50_000, Code::OutOfRange)] {
        let request = Request::post(ACCEPT).header("host", "localhost").body(Body::from(framed(&empty_tasks(tasks))));
        let response = router.clone().oneshot(request.unwrap()).await.unwrap();
        assert_eq!(Status::from_header_map(response.headers()).unwrap().code(), code);
    }
}

static STREAM: LazyLock<Vec<u8>> = LazyLock::new(|| {
    [kill("", 0), kill("a", 1), kill("a", 10_000), kill("", 100_000)].map(|one| framed(&one)).concat()
});

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn only_the_last_piece_of_a_refused_message_fails(length in prop_oneof![1..9_usize, 9..100_000_usize]) {
        let mut messages = Messages { uri: Uri::from_static(KILL), state: State::default() };
        let failed = STREAM.chunks(length).position(|piece| messages.push(piece).is_err());
        prop_assert_eq!(failed, Some(STREAM.len().div_ceil(length) - 1));
    }
}

proptest! {
    #[test]
    fn the_scan_counts_every_task_that_the_decoder_finds(changes in vec((any::<usize>(), any::<u8>()), 0..4)) {
        let mut bytes = accept(3, vec![v1::TaskInfo { id: "t".into(), ..Default::default() }; 3]);
        let length = bytes.len();
        changes.into_iter().for_each(|(at, byte)| bytes[at % length] = byte);
        if let (Some(memory), Ok(request)) = (SCHEMA.memory(ACCEPT, &bytes), v1::AcceptRequest::decode(&*bytes)) {
            let tasks = |one: &v1::Operation| match &one.operation {
                Some(v1::operation::Operation::Launch(launch)) => launch.tasks.len(),
                _ => 0,
            };
            let count: usize = request.accepts.iter().flat_map(|one| &one.operations).map(tasks).sum();
            prop_assert!(memory >= count * size_of::<v1::TaskInfo>());
        }
    }

    #[test]
    fn any_bytes_can_be_scanned(bytes in vec(prop_oneof![0..0x30_u8, any::<u8>()], 0..200)) {
        prop_assert!(SCHEMA.memory(ACCEPT, &bytes).is_none_or(|memory| memory < MEMORY_BYTES));
    }
}
