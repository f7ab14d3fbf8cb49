# SQLAlchemy's ORM: makes tables, writes, reads with joins, asks the catalog.
import decimal
import os

from sqlalchemy import (JSON, Column, DateTime, ForeignKey, Integer, Numeric, String, Table, Text, create_engine, func,
                        inspect)
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session, declarative_base, joinedload, relationship

Base = declarative_base()
labels = Table("sa_label", Base.metadata,
               Column("post", ForeignKey("sa_post.id"), primary_key=True),
               Column("tag", ForeignKey("sa_tag.id"), primary_key=True))


class Author(Base):
    __tablename__ = "sa_author"
    id = Column(Integer, primary_key=True)
    name = Column(String(50), nullable=False, unique=True)
    posts = relationship("Post", back_populates="author", cascade="all, delete-orphan")


class Post(Base):
    __tablename__ = "sa_post"
    id = Column(Integer, primary_key=True)
    title = Column(Text, index=True)
    price = Column(Numeric(10, 2))
    made = Column(DateTime, server_default=func.now())
    data = Column(JSON)
    author_id = Column(ForeignKey("sa_author.id", ondelete="CASCADE", deferrable=True, initially="DEFERRED"))
    author = relationship(Author, back_populates="posts")
    tags = relationship("Tag", secondary=labels)


class Tag(Base):
    __tablename__ = "sa_tag"
    id = Column(Integer, primary_key=True)
    label = Column(String, unique=True)


engine = create_engine("postgresql://%(PGUSER)s@%(PGHOST)s:%(PGPORT)s/%(PGDATABASE)s" % os.environ)
Base.metadata.create_all(engine)
Base.metadata.create_all(engine)  # finds that they are there

with Session(engine) as s:
    x = Tag(label="x")
    s.add(Author(name="ada", posts=[Post(title="a", price=decimal.Decimal("1.50"), data={"a": [1]}, tags=[x, Tag(label="y")]),
                                    Post(title="b", tags=[x])]))
    s.commit()
with Session(engine) as s:
    ada = s.query(Author).options(joinedload(Author.posts).joinedload(Post.tags)).one()
    got = sorted((p.title, p.price, p.data, len(p.tags)) for p in ada.posts)
    assert got == [("a", decimal.Decimal("1.50"), {"a": [1]}, 2), ("b", None, None, 1)], got
    assert s.query(Author.name, func.count(Post.id)).outerjoin(Post).group_by(Author.name).all() == [("ada", 2)]
    assert s.query(Author).filter(Author.posts.any(Post.title.ilike("A%"))).count() == 1
    s.add(Tag(label="x"))
    try:
        s.commit()
        raise AssertionError("two tags x")
    except IntegrityError:
        s.rollback()
with engine.begin() as c:
    upsert = insert(Tag).values(label="x").on_conflict_do_update(index_elements=["label"], set_={"label": "z"})
    assert c.execute(upsert.returning(Tag.label)).all() == [("z",)]

i = inspect(engine)
assert [c["name"] for c in i.get_columns("sa_post")] == ["id", "title", "price", "made", "data", "author_id"]
key = i.get_foreign_keys("sa_post")[0]
assert (key["referred_table"], key["options"]) == ("sa_author", {"ondelete": "CASCADE", "deferrable": True, "initially": "DEFERRED"}), key
assert i.get_indexes("sa_post")[0]["column_names"] == ["title"]

with Session(engine) as s:
    s.delete(s.query(Author).one())
    s.commit()
    assert s.query(Post).count() == 0
Base.metadata.drop_all(engine)
print("ok")
