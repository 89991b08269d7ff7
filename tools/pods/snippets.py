"""The blocks of the manual that the tests in pods follow. `make test` runs this file, and so fails if one is missing."""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
INSTALLERS = "docs/getting-started/installers.md"


def snippet(page: str, name: str) -> str:
    """The code block below the line `<!-- snippet: NAME -->`."""
    marker = f"<!-- snippet: {name} -->"
    _, *blocks = (ROOT / page).read_text(encoding="utf-8").split(f"{marker}\n```")
    if len(blocks) != 1:
        raise SystemExit(f"{page} has {len(blocks)} code blocks directly below {marker}, and the tests in pods need one")
    return blocks[0].split("```")[0].partition("\n")[2]


README_MANIFEST = snippet("README.md", "manifest")
README_COMMANDS = snippet("README.md", "commands")
PUBLISH_GRANTS = snippet("docs/guides/publish-command.md", "grants")
IMPORT_SOURCE_GRANTS = snippet("docs/guides/import.md", "source-grants")
IMPORT_AUTHOR_GRANTS = snippet("docs/guides/import.md", "author-grants")
EMPTY_A_SHARD = snippet("docs/guides/shards.md", "empty-a-shard")
CHECK_A_SHARD = snippet("docs/guides/shards.md", "check-a-shard")
FORGET_A_SHARD = snippet("docs/guides/shards.md", "forget-a-shard")
ALTINITY_SECRETS = snippet(INSTALLERS, "altinity-secrets")
ALTINITY_KEEPER_MAP = snippet(INSTALLERS, "altinity-keeper-map")
ALTINITY_USER = snippet(INSTALLERS, "altinity-user")
ALTINITY_DATABASES = snippet(INSTALLERS, "altinity-databases")
ALTINITY_REGISTER = snippet(INSTALLERS, "altinity-register")
