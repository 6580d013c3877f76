//! Prints how the cost of each operation grows: `growth [WORDS]`.

use anyhow::Result;

/// The allocator of the real binary.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<()> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    println!("{:<44} {:<28} {:>12} {:>12}        {:>7}", "OPERATION", "SIZE", "USUAL", "TEN TIMES", "FACTOR");
    for operation in growth::operations() {
        if !words.is_empty() && !words.iter().any(|word| operation.name.contains(word.as_str())) {
            continue;
        }
        let growth = operation.measure()?;
        let size = format!("{} {}", operation.usual, operation.size_of);
        let (usual, ten_times) = (growth.usual.amount(), growth.ten_times.amount());
        let unit = growth.usual.unit();
        println!(
            "{:<44} {size:<28} {usual:>12.3} {ten_times:>12.3} {unit:<6} {:>7.1}",
            operation.name,
            growth.factor()
        );
    }
    Ok(())
}
