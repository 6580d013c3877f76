//! Behaviour of the whole core, one file per concern, in a small world that speaks the domain.

mod accepting;
mod addresses;
mod adopting;
mod agents_away;
mod controlling;
mod drain_policies;
mod explaining;
mod failing_over;
mod growing;
mod harness;
mod offering;
mod operating;
mod orphans;
mod problems;
mod random_inputs;
mod reconciling;
mod reference;
mod reserving;
mod restoring;
mod servers;
mod sharing;
mod showing;
mod stuck;
mod successors;
mod superseding;
mod updating;
