-- A service that hosts online shops. Each shop is a tenant. The tables share their placement groups, so all rows of
-- a tenant live in one partition and move together.

CREATE TABLE shop (
    tenant     text PRIMARY KEY,
    plan       text NOT NULL CHECK (plan IN ('starter', 'business', 'enterprise')),
    last_order bigint NOT NULL
) WITH (placement = 'least_loaded', 'placement.group' = 'tenant', 'placement.group_name' = 'tenants');

CREATE TABLE product (
    tenant text REFERENCES shop,
    id     int,
    name   text NOT NULL,
    price  numeric(8, 2) NOT NULL CHECK (price > 0),
    PRIMARY KEY (tenant, id)
) WITH (placement = 'least_loaded', 'placement.group' = 'tenant', 'placement.group_name' = 'tenants');

CREATE TABLE customer (
    tenant text REFERENCES shop,
    id     int,
    name   text NOT NULL,
    email  text NOT NULL,
    PRIMARY KEY (tenant, id)
) WITH (placement = 'least_loaded', 'placement.group' = 'tenant', 'placement.group_name' = 'tenants');

CREATE TABLE orders (
    tenant   text,
    id       bigint,
    customer int NOT NULL,
    product  int NOT NULL,
    quantity int NOT NULL CHECK (quantity > 0),
    total    numeric(10, 2) NOT NULL,
    status   text NOT NULL DEFAULT 'paid',
    placed   timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (tenant, id),
    FOREIGN KEY (tenant, customer) REFERENCES customer,
    FOREIGN KEY (tenant, product) REFERENCES product
) WITH (placement = 'least_loaded', 'placement.group' = 'tenant', 'placement.group_name' = 'tenants');

CREATE USER storefront;
GRANT SELECT, INSERT, UPDATE, DELETE ON shop, product, customer, orders TO storefront;
