//! How the cost of the cores' operations grows with their work: at the usual size, and at ten times that size.

use crate::harness::figures::Figures;
use anyhow::Result;

pub(crate) fn run(words: &[String], json: bool) -> Result<()> {
    for operation in ::growth::select(words)? {
        let growth = operation.measure()?;
        let figures = Figures::new(operation.name, json);
        let unit = growth.usual.unit();
        figures.print(
            &format!("{}_{}", operation.usual, operation.size_of.replace(' ', "_")),
            growth.usual.amount(),
            unit,
        );
        figures.print("ten_times_as_many", growth.ten_times.amount(), unit);
        figures.print("factor", growth.factor(), "1");
    }
    Ok(())
}
