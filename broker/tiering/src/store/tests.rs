use super::{
    memory::{Fault, open},
    *,
};
use futures::future::join_all;

fn parts(text: &'static str) -> Vec<Bytes> {
    vec![Bytes::from(text)]
}

#[tokio::test(start_paused = true)]
async fn each_kind_of_call_outlasts_a_busy_store() {
    let (memory, store) = open();
    let fail = |faults: &[Fault]| memory.state.lock().faults.extend(faults);

    fail(&[Fault::Busy; 5]);
    store.put("a/b", parts("ours"), When::Always).await.unwrap();
    fail(&[Fault::Busy, Fault::Hang]);
    assert_eq!(store.get("a/b", None).await.unwrap().bytes, "ours");
    fail(&[Fault::Busy]);
    assert!(store.refuses_put("a/b", parts("probe"), When::Absent).await.unwrap());
    fail(&[Fault::Busy]);
    assert_eq!(store.list("a").await.unwrap().len(), 1);
    fail(&[Fault::Busy, Fault::LostAnswer]);
    store.delete("a/b".to_owned()).await.unwrap();
    assert!(memory.state.lock().objects.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_write_that_may_have_happened_is_never_a_conflict() {
    for (fault, succeeds) in [(Fault::Busy, true), (Fault::LostAnswer, true), (Fault::Overtaken, false)] {
        let (memory, store) = open();
        memory.state.lock().faults.push_back(fault);

        let result = store.put("head", parts("ours"), When::Absent).await;
        if succeeds {
            store.put("head", parts("next"), When::Unchanged(result.unwrap())).await.unwrap();
        } else {
            assert!(matches!(result, Err(BucketError::Unavailable(_))), "{result:?}");
            assert_eq!(memory.state.lock().objects["head"], "other");
        }
        assert!(matches!(store.put("head", parts("late"), When::Absent).await, Err(BucketError::Conflict)));
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_does_not_multiply_the_requests() {
    let (memory, store) = open();
    memory.state.lock().faults.extend([Fault::Busy; 8]);
    for calls in [6, 7, 8] {
        assert!(matches!(store.list("a").await, Err(BucketError::Unavailable(_))));
        assert_eq!(memory.state.lock().calls, calls);
    }

    store.list("a").await.unwrap();
    memory.state.lock().faults.push_back(Fault::Busy);
    store.list("a").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn gets_that_share_a_slow_link_waste_none_of_it() {
    for (megabits, rounds_to_adapt) in [(10, 0), (2, 2)] {
        let (memory, store) = open();
        memory.state.lock().objects.insert("a".to_owned(), vec![0; 1 << 20].into());
        memory.state.lock().bytes_per_second = Some(megabits * 125_000);

        for round in 0..10 {
            memory.state.lock().sent_bytes = 0;
            store.get("a", Some(0..1 << 20)).await.unwrap();
            let results = join_all((0..16).map(|_| store.get("a", Some(0..1 << 20)))).await;
            if round >= rounds_to_adapt {
                assert!(results.iter().all(Result::is_ok), "{megabits} Mbit/s, round {round}");
                assert_eq!(memory.state.lock().sent_bytes, 17 << 20);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn quick_calls_give_one_that_hangs_no_more_time() {
    let (memory, store) = open();
    memory.state.lock().objects.insert("a".to_owned(), vec![0; 4 << 20].into());
    memory.state.lock().faults.extend([Fault::Hang; 16]);

    let began = tokio::time::Instant::now();
    let results = join_all((0..64).map(|_| store.get("a", Some(0..4 << 20)))).await;
    assert!(results.iter().all(Result::is_ok));
    assert_eq!(began.elapsed().as_secs(), 14);
}
