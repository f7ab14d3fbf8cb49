-- Triggers keep a copy of each name in upper case.
INSERT INTO hosts (hostid, host, name, description) VALUES (1, 'web', 'Web server', '');
INSERT INTO items (itemid, hostid, name, key_, params, description, posts, headers) VALUES (1, 1, 'Load', 'load', '', '', '', '');
UPDATE hosts SET name = 'Mail server';
SELECT h.name_upper, i.name_upper FROM hosts h JOIN items i USING (hostid);
SELECT count(*), md5(string_agg(image, '' ORDER BY imageid)) FROM images;
