//! The labels that frameworks and their tasks get.

/// The labels below which the cluster's own parts have their names.
pub const RESERVED: [&str; 6] = ["marathon", "batch", "docker", "vip", "agent", "slave"];

/// Whether every zone uses this framework label itself, or one above it. The label is a result of [`sanitize`].
#[must_use]
pub fn is_reserved_label(label: &str) -> bool {
    let last = label.rsplit('.').next().unwrap_or(label);
    let is_master = last.trim_end_matches(|letter: char| letter.is_ascii_digit()) == "master";
    is_master || RESERVED.contains(&last) || ["leader", "ns1"].contains(&last)
}

/// Turns any name into labels of letters, digits and hyphens, as Mesos-DNS does with the name of a framework.
#[must_use]
pub fn sanitize(name: &str) -> String {
    let letters = name.to_ascii_lowercase().replace(['_', ' '], "-");
    let labels = letters.split('.').map(|label| {
        let kept: String = label.chars().filter(|letter| letter.is_ascii_alphanumeric() || *letter == '-').collect();
        kept.trim_matches('-').to_owned()
    });
    labels.filter(|label| !label.is_empty()).collect::<Vec<_>>().join(".")
}
