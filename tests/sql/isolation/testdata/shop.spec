# Input for PostgreSQL's isolationtester: waits for a row, a unique key, a parent, a table and an advisory lock.
# A waiter's next step directly follows the step that releases it, so the output does not depend on timing.

setup
{
  CREATE TABLE product (id int PRIMARY KEY, name text UNIQUE, stock int);
  CREATE TABLE sale (product int REFERENCES product);
  INSERT INTO product VALUES (1, 'lamp', 1);
}

teardown { DROP TABLE sale, product; }

session clerk
setup           { BEGIN; }
step sell_out   { UPDATE product SET stock = 0 WHERE id = 1; }
step add_desk   { INSERT INTO product VALUES (2, 'desk', 1); }
step inspect    { SELECT stock FROM product FOR UPDATE; }
step migrate    { CREATE INDEX ON product (stock); }
step reserve    { SELECT pg_advisory_xact_lock(1); }
step commit     { COMMIT; }

session customer
step buy        { UPDATE product SET stock = stock - 1 WHERE stock > 0 RETURNING id; }
step send_back  { INSERT INTO product VALUES (3, 'desk', 1) ON CONFLICT (name) DO UPDATE SET stock = product.stock + 1; }
step order      { INSERT INTO sale VALUES (1); }
step queue      { SELECT pg_advisory_xact_lock(1); }
step browse     { SELECT * FROM product ORDER BY id; }

permutation sell_out order buy commit browse
permutation add_desk send_back commit browse
permutation inspect order commit browse
permutation migrate browse buy commit browse
permutation reserve queue commit browse
