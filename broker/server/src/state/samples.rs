//! The metadata of a cluster with one broker, for tests.

use klamm_metadata::{
    Image, Position,
    decide::{Registration, Rules, register_broker, unfence_broker},
};
use klamm_settings::Values;
use klamm_types::{BrokerEpoch, BrokerId, DirectoryId, Offset, Uuid};

/// The broker's id.
pub const ME: BrokerId = BrokerId(3);

/// An image with the broker and no topics.
pub fn image() -> Image {
    let me = Registration {
        id: ME,
        incarnation: Uuid([1; 16]),
        directories: vec![DirectoryId(Uuid([7; 16]))],
        ..Registration::default()
    };
    let (image, file) = (Image::default(), Values::new());
    let rules = Rules { image: &image, me: ME, file: &file };
    let (_, registered) = register_broker(rules, &me, false, Offset(5)).expect("it is the first");
    let (image, _) = image.apply(&registered, Position::default()).expect("it fits");
    let rules = Rules { image: &image, me: ME, file: &file };
    let unfenced = unfence_broker(rules, ME, BrokerEpoch(5)).expect("it is registered");
    image.apply(&unfenced, Position::default()).expect("it fits").0
}
