// tokio-postgres, which sends all values in binary and asks the catalog for types that it does not know. Prints "ok" at the end.
use std::{env::var, net::IpAddr};
use tokio_postgres::{error::SqlState, types::Kind, Error, NoTls};

async fn run() -> Result<(), Error> {
    let [host, port, user, database] = ["PGHOST", "PGPORT", "PGUSER", "PGDATABASE"].map(|name| var(name).unwrap());
    let (mut client, connection) = tokio_postgres::connect(&format!("host={host} port={port} user={user} dbname={database}"), NoTls).await?;
    tokio::spawn(connection);

    let t = client.transaction().await?;
    t.batch_execute(
        "CREATE TYPE tk_mood AS ENUM ('sad', 'ok');
         CREATE TABLE tk_user (id bigint PRIMARY KEY, tags text[], data bytea, address inet, mood tk_mood)",
    )
    .await?;
    let insert = t.prepare("INSERT INTO tk_user VALUES ($1, $2, $3, $4)").await?;
    let (tags, data, address) = (vec!["a", "b c"], vec![0u8, 255], IpAddr::from([10, 0, 0, 1]));
    for id in 1..=3i64 {
        t.execute(&insert, &[&id, &tags, &data, &address]).await?;
    }
    t.commit().await?;

    let duplicate = client.execute(&insert, &[&1i64, &tags, &data, &address]).await.unwrap_err();
    assert_eq!(duplicate.code(), Some(&SqlState::UNIQUE_VIOLATION));
    let t = client.transaction().await?;
    let portal = t.bind("SELECT * FROM tk_user WHERE id = ANY($1) ORDER BY id", &[&vec![1i64, 2, 3]]).await?;
    let rows = t.query_portal(&portal, 2).await?;
    assert_eq!((rows[1].get(0), rows[1].get(1), rows[1].get(2), rows[1].get(3)), (2i64, tags, data, address));
    assert_eq!(rows[0].columns()[4].type_().kind(), &Kind::Enum(vec!["sad".into(), "ok".into()]));
    assert_eq!(t.query_portal(&portal, 2).await?.len(), 1);
    t.commit().await?;
    let key = client.query_one("SELECT column_name::text FROM information_schema.key_column_usage WHERE table_name = $1", &[&"tk_user"]).await?;
    assert_eq!(key.get::<_, &str>(0), "id");
    client.batch_execute("DROP TABLE tk_user; DROP TYPE tk_mood").await
}

fn main() {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(run()).unwrap();
    println!("ok");
}
