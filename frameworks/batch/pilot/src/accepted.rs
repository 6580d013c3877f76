//! Finds the largest pilot that Slurm accepts. `sinfo` shows neither reserved cores nor the limits of a QOS.

use anyhow::Result;
use batch_api::listing::Amounts;

/// The master does not offer less memory than this.
pub(super) const MEM_MIN: u64 = 64;

const SMALLEST: Amounts = Amounts { cpus: 1, mem: MEM_MIN, gpus: 0 };

/// The amounts, in the order in which a pilot keeps as much of them as it can.
const AMOUNTS: [fn(&mut Amounts) -> &mut u64; 3] = [|size| &mut size.gpus, |size| &mut size.cpus, |size| &mut size.mem];

/// The largest size up to `wanted` that passes `test`.
///
/// # Errors
/// Even the smallest size fails, so the size is not the cause.
pub(super) async fn largest(mut wanted: Amounts, test: impl AsyncFn(Amounts) -> Result<()>) -> Result<Amounts> {
    if test(wanted).await.is_ok() {
        return Ok(wanted);
    }
    test(SMALLEST).await?;
    let mut good = SMALLEST;
    for amount in AMOUNTS {
        // Most amounts are not the cause, so the whole one is tried first.
        let mut tried = *amount(&mut wanted);
        let mut refused = tried + 1;
        while *amount(&mut good) + 1 < refused {
            let mut size = good;
            *amount(&mut size) = tried;
            if test(size).await.is_ok() {
                good = size;
            } else {
                refused = tried;
            }
            tried = amount(&mut good).midpoint(refused);
        }
    }
    Ok(good)
}

pub(super) const fn holds(size: Amounts, needed: Amounts) -> bool {
    size.cpus >= needed.cpus && size.mem >= needed.mem && size.gpus >= needed.gpus
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    const NODE: Amounts = Amounts { cpus: 128, mem: 500_000, gpus: 4 };

    #[tokio::test]
    async fn each_amount_shrinks_to_what_the_site_allows() {
        for most in [NODE, Amounts { cpus: 126, ..NODE }, Amounts { cpus: 7, mem: 33_333, gpus: 0 }, SMALLEST] {
            let tests = Cell::new(0);
            let site = async |size| {
                tests.set(tests.get() + 1);
                anyhow::ensure!(holds(most, size));
                Ok(())
            };
            assert_eq!(largest(NODE, site).await.unwrap(), most);
            assert!(tests.get() < 36, "{tests:?}");
        }
        let error = largest(NODE, async |_| anyhow::bail!("Invalid account")).await.unwrap_err();
        assert_eq!(error.to_string(), "Invalid account");
    }
}
