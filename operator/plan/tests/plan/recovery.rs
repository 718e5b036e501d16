//! Clusters that are restored from a backup, or applied again over their volumes.

use crate::{
    fake::{FakeCluster, THREE},
    restart::steps,
};
use klamm_plan::{
    Kind,
    cluster::{Names, Step, has_foreign_address},
};
use klamm_types::BrokerId;

#[test]
fn the_pods_of_a_copy_are_replaced_together_and_get_no_request() {
    for has_status in [false, true] {
        let mut fake = FakeCluster::ready(THREE);
        fake.partitions = vec![("t-0".into(), vec![0, 1, 2], 2)];
        let names = |namespace: &str| Names { namespace: namespace.into(), cluster: "orders".into() };
        let settings = klamm_plan::cluster::yaml(&fake.settings(BrokerId(0)));
        assert!(
            has_foreign_address(&names("copy"), &settings) && !has_foreign_address(&names("shop"), &settings)
        );

        fake.observed.cluster.metadata.namespace = Some("copy".into());
        fake.observed.cluster.status.take_if(|_| !has_status);
        fake.observed
            .objects
            .get_mut(&(Kind::ConfigMap, "orders-config".into()))
            .unwrap()
            .has_foreign_address = true;
        let mut batches = vec![];
        for _ in 0..40 {
            let plan = fake.plan();
            let count = plan.steps.iter().filter(|step| matches!(step, Step::DeletePod { .. })).count();
            batches.extend((count > 0).then_some(count));
            fake.carry_out(&plan, usize::MAX);
            assert!(!batches.is_empty() || fake.condition("Ready").0 == "False");
        }
        assert_eq!((batches, fake.operations.len()), (vec![3], 0));
        assert_eq!(
            (fake.condition("Ready").0, fake.condition("Reconciling").1),
            ("True".into(), "Done".into())
        );
        assert!(!fake.observed.accepted.clone().unwrap().copied);
        fake.change_spec(serde_json::json!({"config": {"num.io.threads": 4}}));
        assert_eq!(steps(&mut fake, |_, _| {}), ["restart 1", "restart 2", "restart 0"]);
    }
}
