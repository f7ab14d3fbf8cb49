SELECT updatedbversion('99');
SELECT name, version FROM icinga_dbversion;
SELECT from_unixtime(1900000000), unix_timestamp(from_unixtime(1900000000));
INSERT INTO icinga_objects (instance_id, objecttype_id, name1) VALUES (1, 1, 'web') RETURNING object_id, is_active;
