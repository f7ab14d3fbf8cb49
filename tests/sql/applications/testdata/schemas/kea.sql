SET timezone = 'UTC';
SELECT version, minor FROM schema_version;

-- Triggers count the leases by subnet, state and client class.
INSERT INTO lease4 (address, hwaddr, client_id, valid_lifetime, expire, subnet_id, fqdn_fwd, fqdn_rev, hostname, state, user_context)
SELECT 3221225984 + n, '\x0a0b0c', '\x01', 3600, '2030-01-01', 1 + n % 2, false, true, 'host,' || n, 0,
  format('{"ISC": {"client-classes": ["ALL", "floor-%s"]}}', n % 3)
FROM generate_series(1, 12) n;
UPDATE lease4 SET state = 1 WHERE address % 4 = 0;
UPDATE lease4 SET subnet_id = 3, user_context = NULL WHERE address % 4 = 1;
DELETE FROM lease4 WHERE address % 4 = 2;
SELECT lease4Upload('192.0.2.77', '0a:0b', '01:02', 60, 1900000000, 1, 1, 0, 'uploaded', 0, '');
SELECT * FROM lease4_stat ORDER BY 1, 2;
SELECT * FROM lease4_stat_by_client_class ORDER BY 1;
SELECT checkLease4Limits('{"ISC": {"limits": {"client-classes": [{"name": "ALL", "address-limit": 2}]}}}'),
  checkLease4Limits('{"ISC": {"limits": {"subnet": {"id": 3, "address-limit": 3}}}}'),
  checkLease4Limits('{"ISC": {"limits": {"subnet": {"id": 3, "address-limit": 4}}}}');
SELECT lease4DumpHeader();
SELECT * FROM lease4DumpData();
INSERT INTO lease6 (address, duid, valid_lifetime, expire, subnet_id, pref_lifetime, lease_type, iaid, prefix_len, state, user_context)
SELECT '2001:db8::' || n, '\x0001', 60, '2030-01-01', 1, 30, n % 2 * 2, n, 128, 0, '{"ISC": {"client-classes": ["ALL"]}}'
FROM generate_series(1, 5) n;
DELETE FROM lease6 WHERE iaid = 1;
SELECT * FROM lease6_stat ORDER BY 1, 2, 3;
SELECT * FROM lease6_stat_by_client_class ORDER BY 1, 2;
SELECT * FROM lease6DumpData();

-- Triggers audit each change of the configuration, under the session's current revision.
BEGIN;
SELECT createAuditRevisionDHCP4('2030-01-01', 'all', 'add a subnet', true);
INSERT INTO dhcp4_shared_network (name, modification_ts) VALUES ('office', '2030-01-01');
INSERT INTO dhcp4_subnet (subnet_id, subnet_prefix, shared_network_name, modification_ts) VALUES (1, '192.0.2.0/24', 'office', '2030-01-01');
INSERT INTO dhcp4_pool (start_address, end_address, subnet_id, modification_ts) VALUES ('192.0.2.10', '192.0.2.20', 1, '2030-01-01');
COMMIT;
BEGIN;
SELECT createAuditRevisionDHCP4('2030-01-02', 'all', 'add options', false);
INSERT INTO dhcp4_options (code, scope_id, dhcp4_subnet_id, pool_id, modification_ts) VALUES (3, 1, 1, NULL, '2030-01-02'), (6, 5, NULL, 1, '2030-01-02');
COMMIT;
BEGIN;
SELECT createAuditRevisionDHCP4('2030-01-03', 'all', 'add classes', false);
INSERT INTO dhcp4_client_class (name, follow_class_name) VALUES ('first', NULL), ('last', NULL), ('middle', 'first');
INSERT INTO dhcp4_client_class_dependency VALUES (2, 1);
SAVEPOINT wrong_order;
\set ON_ERROR_STOP off
INSERT INTO dhcp4_client_class_dependency VALUES (1, 2);
\set ON_ERROR_STOP on
ROLLBACK TO wrong_order;
COMMIT;
SELECT name, order_index FROM dhcp4_client_class JOIN dhcp4_client_class_order ON class_id = id ORDER BY 2;
BEGIN;
SELECT createAuditRevisionDHCP4('2030-01-04', 'all', 'remove the subnet', true);
DELETE FROM dhcp4_subnet;
COMMIT;
SELECT (SELECT count(*) FROM dhcp4_pool) AS pools, (SELECT count(*) FROM dhcp4_options) AS options;
SELECT log_message, object_type, object_id, modification_type
FROM dhcp4_audit a JOIN dhcp4_audit_revision r ON r.id = a.revision_id ORDER BY a.id;
