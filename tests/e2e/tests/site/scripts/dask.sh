# The manual's join, with workers that fit the agents, and with the home directory as shared storage.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

cat >join.py <<END
import dask.dataframe, pandas
frames = [pandas.DataFrame({"id": range(0, 6000, step), name: step}) for name, step in (("item", 2), ("name", 3))]
orders, customers = (dask.dataframe.from_pandas(frame, npartitions=4) for frame in frames)
$(example reference/run/dask.md proffer.dask | sed "s|/shared|$PWD|; s/cpus=2, mem=\"8GiB\"/cpus=1.2, mem=\"1GiB\"/")
joined = pandas.read_parquet("joined").sort_values("id", ignore_index=True)
pandas.testing.assert_frame_equal(joined, frames[0].merge(frames[1], on="id"))
END
python join.py
