//! Prints how the cost of each operation grows, or runs one operation once.

use anyhow::{Context, Result, bail};

/// The allocator of the real binary.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const USAGE: &str = "usage: growth [WORDS], or growth --once OPERATION SIZE";

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.as_slice() {
        [flag, name, size] if flag == "--once" => run_once(name, size),
        words if words.iter().any(|word| word.starts_with('-')) => bail!("{USAGE}"),
        words => print_table(words),
    }
}

fn run_once(name: &str, size: &str) -> Result<()> {
    let size: std::num::NonZeroUsize = size.parse().with_context(|| format!("{size:?} is not a size"))?;
    let operation = growth::operations().into_iter().find(|operation| operation.name == name);
    let cost = (operation.with_context(|| format!("there is no operation {name:?}"))?.run)(size.get())?;
    println!("{:.3} {}", cost.amount(), cost.unit());
    Ok(())
}

fn print_table(words: &[String]) -> Result<()> {
    let operations = growth::select(words)?;
    println!("{:<44} {:<28} {:>12} {:>12}        {:>7}", "OPERATION", "SIZE", "USUAL", "TEN TIMES", "FACTOR");
    for operation in operations {
        let growth = operation.measure()?;
        let size = format!("{} {}", operation.usual, operation.size_of);
        let usual = growth.usual.amount();
        let ten_times = growth.ten_times.amount();
        let unit = growth.usual.unit();
        println!(
            "{:<44} {size:<28} {usual:>12.3} {ten_times:>12.3} {unit:<6} {:>7.1}",
            operation.name,
            growth.factor()
        );
    }
    Ok(())
}
