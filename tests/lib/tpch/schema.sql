CREATE TABLE zone (
    id   integer PRIMARY KEY,
    name char(24) NOT NULL,
    note varchar(120)
);
CREATE TABLE country (
    id      integer PRIMARY KEY,
    name    char(24) NOT NULL,
    zone_id integer NOT NULL,
    note    varchar(120)
);
CREATE TABLE vendor (
    id         integer PRIMARY KEY,
    name       char(24) NOT NULL,
    address    varchar(40) NOT NULL,
    country_id integer NOT NULL,
    phone      char(16) NOT NULL,
    balance    numeric(14,2) NOT NULL,
    note       varchar(120) NOT NULL
);
CREATE TABLE product (
    id         integer PRIMARY KEY,
    name       varchar(60) NOT NULL,
    studio     char(24) NOT NULL,
    series     char(10) NOT NULL,
    kind       varchar(30) NOT NULL,
    weight     integer NOT NULL,
    packing    char(12) NOT NULL,
    list_price numeric(14,2) NOT NULL,
    note       varchar(24) NOT NULL
);
CREATE TABLE offer (
    product_id integer NOT NULL,
    vendor_id  integer NOT NULL,
    stock      integer NOT NULL,
    cost       numeric(14,2) NOT NULL,
    note       varchar(200) NOT NULL,
    PRIMARY KEY (product_id, vendor_id)
);
CREATE TABLE buyer (
    id         integer PRIMARY KEY,
    name       varchar(24) NOT NULL,
    address    varchar(40) NOT NULL,
    country_id integer NOT NULL,
    phone      char(16) NOT NULL,
    balance    numeric(14,2) NOT NULL,
    trade      char(10) NOT NULL,
    note       varchar(120) NOT NULL
);
CREATE TABLE sale (
    id       bigint PRIMARY KEY,
    buyer_id integer NOT NULL,
    state    char(1) NOT NULL, -- s: sent, w: waiting, m: mixed
    total    numeric(14,2) NOT NULL,
    placed   date NOT NULL,
    service  char(16) NOT NULL,
    agent    char(16) NOT NULL,
    depot    integer NOT NULL,
    note     varchar(80) NOT NULL
);
CREATE TABLE item (
    sale_id    bigint NOT NULL,
    product_id integer NOT NULL,
    vendor_id  integer NOT NULL,
    line       integer NOT NULL,
    units      numeric(14,2) NOT NULL,
    amount     numeric(14,2) NOT NULL,
    rebate     numeric(14,2) NOT NULL, -- a fraction of the amount
    duty       numeric(14,2) NOT NULL, -- a fraction of the amount after the rebate
    outcome    char(1) NOT NULL,       -- k: kept, c: complaint, u: unknown yet
    state      char(1) NOT NULL,       -- s: sent, w: waiting
    sent       date NOT NULL,
    promised   date NOT NULL,
    arrived    date NOT NULL,
    handling   char(24) NOT NULL,
    carrier    char(10) NOT NULL,
    note       varchar(48) NOT NULL,
    PRIMARY KEY (sale_id, line)
);
