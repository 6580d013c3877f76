"""What is sent of a folder."""

import io
import os
import zipfile

import pytest

import proffer
from proffer.project import Project, folder
from wheels import write_files


def sent(root):
    return zipfile.ZipFile(io.BytesIO(Project(root, None).archive)).namelist()


@pytest.mark.parametrize("encode", [str.encode, lambda text: text.replace("\n", "\r\n").encode("utf-8-sig")])
def test_ignored_files_and_environments_stay_behind(tmp_path, encode, caplog):
    ignored = ["a.log", "build/x", "deep/local.txt", "env/pyvenv.cfg", "__pycache__/m.pyc", "private/key", "top.tmp"]
    rules = {".gitignore": "*.log\n\nbuild/\n*.csv\n", "deep/.gitignore": "/local.txt\n!keep.log\n"}
    rules[".profferignore"] = "private\n!*.csv\n"
    kept = ["deep/keep.log", "local.txt", "rows.csv"]
    write_files(tmp_path, {".git/HEAD": "", ".gitignore": "*.tmp"})
    root = write_files(tmp_path / "part", dict.fromkeys(ignored + kept, "") | {k: encode(v) for k, v in rules.items()})
    assert set(sent(root)) == {"deep", *rules, *kept}
    assert ".gitignore lists them: a.log, build, top.tmp, deep/local.txt. To send" in caplog.text


def test_the_archive_depends_only_on_the_content(tmp_path):
    write_files(tmp_path, {"a.py": "1"})
    before = Project(tmp_path, None).digest
    os.utime(tmp_path / "a.py", (0, 0))
    assert Project(tmp_path, None).digest == before
    write_files(tmp_path, {"a.py": "2"})
    assert Project(tmp_path, None).digest != before


def test_a_large_folder_is_refused_with_its_largest_files(tmp_path):
    write_files(tmp_path, {"small.py": "", "data/model.bin": ""})
    os.truncate(tmp_path / "data/model.bin", 2 * folder.BYTES_MAX)
    with pytest.raises(ValueError, match=r"at most 100.0 MiB .* largest files are data/model.bin \(200.0 MiB\)"):
        proffer.Pool(project=tmp_path)
    write_files(tmp_path, {"data/model.bin": os.urandom(1 << 20)})
    with pytest.raises(ValueError, match=r"an executor's project may have 200 KiB.*data/model.bin"):
        proffer.ExecutorInfo("e", "true", project=tmp_path)


@pytest.mark.parametrize("target", ["/etc/passwd", "../../beside", "../inner"])
def test_links_cannot_lead_outside(tmp_path, target):
    root = write_files(tmp_path / "project", {"deep/file": ""})
    (root / "deep/link").symlink_to(target)
    if target == "../inner":
        (root / "inner").symlink_to("..")
    with pytest.raises(ValueError, match="the link deep/link leads outside"):
        Project(root, None)
