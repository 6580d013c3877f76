//! Behaviour of the whole core, one file per concern, in a small world that speaks the domain.

mod accepting;
mod addresses;
mod adopting;
mod agents_away;
mod anything;
mod drain_policies;
mod explaining;
mod failing_over;
mod growing;
mod offering;
mod operating;
mod outranked;
mod problems;
mod reconciling;
mod reference;
mod reserving;
mod servers;
mod straying;
mod stuck;
mod succeeding;
mod superseding;
mod updating;
mod world;
