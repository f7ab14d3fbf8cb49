# Alembic: writes a migration from models, migrates up and down, and finds nothing to do in between.
import contextlib
import io
import logging
import os
import sys
import tempfile

import sqlalchemy as sa
from alembic import command
from alembic.autogenerate import compare_metadata
from alembic.config import Config
from alembic.migration import MigrationContext
from sqlalchemy.dialects import postgresql as pg

logging.disable(logging.CRITICAL)
url = "postgresql+psycopg2://%s@%s:%s/%s" % tuple(os.environ["PG" + k] for k in ("USER", "HOST", "PORT", "DATABASE"))
models = sa.MetaData()
sa.Table("al_a", models,
         sa.Column("id", sa.Integer, primary_key=True),
         sa.Column("n", sa.Integer, nullable=False, server_default="1", comment="number"),
         sa.Column("name", sa.String(50), unique=True),
         sa.Column("price", sa.Numeric(10, 2), server_default="0"),
         sa.Column("kind", sa.Enum("x", "y", name="al_kind")),
         sa.Column("tags", pg.ARRAY(sa.Text)), sa.Column("data", pg.JSONB), sa.Column("ip", pg.INET),
         sa.Column("u", pg.UUID, server_default=sa.text("gen_random_uuid()")),
         sa.Column("at", sa.DateTime(timezone=True), server_default=sa.func.now()),
         sa.Column("twice", sa.Integer, sa.Computed("n * 2")),
         sa.CheckConstraint("n > 0", name="al_positive"), sa.Index("al_ix", "n", "name"), comment="table a")
sa.Table("al_b", models,
         sa.Column("id", sa.BigInteger, sa.Identity(always=True), primary_key=True),
         sa.Column("a_id", sa.ForeignKey("al_a.id", ondelete="CASCADE"), nullable=False, index=True))


def ours(thing, name, kind, reflected, compared):
    return kind != "table" or name.startswith("al_")


options = {"compare_type": True, "compare_server_default": True, "include_object": ours}
engine = sa.create_engine(url)


def differences():
    with engine.connect() as c:
        return compare_metadata(MigrationContext.configure(c, opts=options), models)


with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
    config = Config(folder + "/alembic.ini")
    command.init(config, folder + "/migrations")
    config.set_main_option("script_location", folder + "/migrations")
    with open(folder + "/migrations/env.py", "w") as env:
        env.write("""
from alembic import context
a = context.config.attributes
with a["engine"].connect() as c:
    context.configure(connection=c, target_metadata=a["models"], **a["options"])
    with context.begin_transaction():
        context.run_migrations()
""")
    config.attributes.update(engine=engine, models=models, options=options)
    first = command.revision(config, "first", autogenerate=True).revision
    command.upgrade(config, "head")
    assert not differences(), differences()
    with open(folder + "/migrations/versions/second.py", "w") as second:
        second.write(f"""
from alembic import op
import sqlalchemy as sa
revision, down_revision = "second", "{first}"
def upgrade():
    op.alter_column("al_a", "name", type_=sa.String(60), server_default="z")
    op.add_column("al_a", sa.Column("extra", sa.Boolean, server_default=sa.false(), nullable=False))
    op.bulk_insert(sa.table("al_a", sa.column("n", sa.Integer), sa.column("name", sa.String)), [{{"n": 5, "name": "x"}}, {{"n": 6, "name": "y"}}])
    op.rename_table("al_b", "al_c")
def downgrade():
    op.rename_table("al_c", "al_b")
    op.drop_column("al_a", "extra")
    op.alter_column("al_a", "name", type_=sa.String(50), server_default=None)
""")
    command.upgrade(config, "head")
    with engine.connect() as c:
        assert c.execute(sa.text("SELECT count(*) FROM al_a WHERE NOT extra")).scalar() == 2
    command.downgrade(config, "-1")
    assert not differences(), differences()
    command.downgrade(config, "base")
with engine.begin() as c:
    c.execute(sa.text("DROP TYPE al_kind; DROP TABLE alembic_version"))
sys.stdout.write("ok\n")
