-- The tables of the workload "requests".
CREATE TABLE branches (bid int PRIMARY KEY, balance int, filler char(88));
CREATE TABLE tellers (tid int PRIMARY KEY, bid int, balance int, filler char(84));
CREATE TABLE accounts (aid int PRIMARY KEY, bid int, balance int, filler char(84));
CREATE TABLE history (tid int, bid int, aid int, delta int, mtime timestamp, filler char(22));
INSERT INTO branches SELECT g, 0, '' FROM generate_series(1, 10) g;
INSERT INTO tellers SELECT g, 1 + g % 10, 0, '' FROM generate_series(1, 100) g;
INSERT INTO accounts SELECT g, 1 + g % 10, 0, '' FROM generate_series(1, 200000) g;

CREATE TABLE users (id bigint PRIMARY KEY, email text NOT NULL, name text, country int);
CREATE TABLE posts (id bigint PRIMARY KEY, user_id bigint, topic_id int, score int, title text, created_at timestamp);
INSERT INTO users SELECT g, 'user' || g, md5(g::text), g % 50 FROM generate_series(1, 5000) g;
INSERT INTO posts SELECT g, 1 + g * 7919 % 5000, 1 + g * 31 % 4001, g % 997, md5(g::text) || md5((-g)::text),
  timestamp '2024-01-01' + g * interval '1 minute' FROM generate_series(1::bigint, 200000) g;
CREATE UNIQUE INDEX ON users (email);
CREATE INDEX ON posts (user_id, created_at);
CREATE INDEX ON posts (topic_id, id);

CREATE TABLE district (id int PRIMARY KEY, next_order int);
CREATE TABLE item (id int PRIMARY KEY, price numeric(5,2), name text);
CREATE TABLE stock (id int PRIMARY KEY, quantity int, ytd int, info text);
CREATE TABLE orders (d int, id int, customer int, entered timestamp, PRIMARY KEY (d, id));
CREATE TABLE order_line (d int, o int, n int, item int, amount numeric(8,2), info text, PRIMARY KEY (d, o, n));
INSERT INTO district SELECT g, 1 FROM generate_series(1, 100) g;
INSERT INTO item SELECT g, 1 + g % 99, md5(g::text) FROM generate_series(1, 50000) g;
INSERT INTO stock SELECT g, 50, 0, md5(g::text) FROM generate_series(1, 50000) g;
CREATE FUNCTION new_order(p_d int, p_first int) RETURNS numeric LANGUAGE plpgsql AS $$
DECLARE v_o int; v_item int; v_price numeric; v_q int; v_info text; v_total numeric := 0;
BEGIN -- 42 statements
  UPDATE district SET next_order = next_order + 1 WHERE id = p_d RETURNING next_order INTO v_o;
  INSERT INTO orders VALUES (p_d, v_o, p_first, now());
  FOR i IN 1..10 LOOP
    v_item := p_first + (i - 1) * 5000;
    SELECT price INTO v_price FROM item WHERE id = v_item;
    SELECT quantity, info INTO v_q, v_info FROM stock WHERE id = v_item FOR UPDATE;
    IF v_q < 15 THEN v_q := v_q + 91; END IF;
    UPDATE stock SET quantity = v_q - 5, ytd = ytd + 5 WHERE id = v_item;
    INSERT INTO order_line VALUES (p_d, v_o, i, v_item, 5 * v_price, v_info);
    v_total := v_total + 5 * v_price;
  END LOOP;
  RETURN v_total;
END $$;

CREATE TABLE jobs (id bigserial PRIMARY KEY, state text NOT NULL, run_at timestamptz DEFAULT clock_timestamp(), payload text);
INSERT INTO jobs (state, payload) SELECT CASE WHEN g > 15000 THEN 'ready' ELSE 'done' END, md5(g::text)
  FROM generate_series(1, 20000) g;
CREATE INDEX ON jobs (run_at) WHERE state = 'ready';

CREATE TABLE events (id bigint PRIMARY KEY, a int, b text, c text);
CREATE INDEX ON events (a);
CREATE INDEX ON events (b);

CREATE TABLE customers (id uuid PRIMARY KEY, email text NOT NULL UNIQUE, balance bigint NOT NULL DEFAULT 0 CHECK (balance >= 0));
CREATE TABLE invoices (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(), customer_id uuid NOT NULL REFERENCES customers, number bigserial, total bigint NOT NULL,
  UNIQUE (customer_id, number));
INSERT INTO customers (id, email) SELECT md5(g::text)::uuid, 'customer' || g FROM generate_series(1, 20000) g;
