//! Lists every sequence of a test's steps.

pub(crate) fn sequences<T: Copy>(steps: &[T], length: u32) -> impl Iterator<Item = Vec<T>> {
    let count = steps.len();
    (0..count.pow(length))
        .map(move |number| (0..length).map(|place| steps[number / count.pow(place) % count]).collect())
}
