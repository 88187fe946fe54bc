"""MkDocs hook that publishes deploy/examples with the site.

Pages link to an example by its path in the repository, which works on GitHub. In the site, the link leads to a copy in examples/.
"""

from pathlib import Path

from mkdocs.structure.files import File


def on_files(files, config):
    deploy = Path(config.config_file_path).parent / "deploy"
    for path in sorted((deploy / "examples").rglob("*")):
        if path.is_file():
            files.append(File(path.relative_to(deploy).as_posix(), str(deploy), config.site_dir, config.use_directory_urls))
    return files


def on_page_markdown(markdown, **_):
    return markdown.replace("../deploy/examples/", "examples/")
