-- Each statement follows a line with its name, and optionally a line with the values of its parameters.

-- name: django/get
SELECT users.* FROM users WHERE users.id = 42 LIMIT 21;

-- name: django/iexact
SELECT users.* FROM users WHERE UPPER(users.email::text) = UPPER('User42@example.com') LIMIT 21;

-- name: django/range_overlap
SELECT id FROM promotions WHERE during && '[2024-02-01 00:00+00,2024-02-01 12:00+00)'::tstzrange ORDER BY id;

-- name: django/range_contains
SELECT id FROM promotions WHERE during @> '2024-02-01 10:15+00'::timestamptz ORDER BY id;

-- name: django/startswith
SELECT users.id, users.name FROM users WHERE users.name::text LIKE 'Name 4711%';

-- name: django/select_related
SELECT posts.*, users.*, t3.* FROM posts INNER JOIN users ON (posts.author_id = users.id) LEFT OUTER JOIN users t3 ON (posts.editor_id = t3.id)
ORDER BY posts.created_at DESC, posts.id DESC LIMIT 20;

-- name: django/prefetch_many_to_many
SELECT (post_tags.post_id) AS related, tags.* FROM tags INNER JOIN post_tags ON (tags.id = post_tags.tag_id)
WHERE post_tags.post_id IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20);

-- name: django/annotate_count
SELECT users.id, users.name, COUNT(posts.id) AS n FROM users LEFT OUTER JOIN posts ON (users.id = posts.author_id)
GROUP BY users.id ORDER BY users.id ASC LIMIT 20;

-- name: django/annotate_count_by_date
SELECT posts.id, posts.slug, COUNT(comments.id) AS n FROM posts LEFT OUTER JOIN comments ON (posts.id = comments.post_id)
WHERE posts.author_id = 42 GROUP BY posts.id ORDER BY posts.created_at DESC, posts.id LIMIT 20;

-- name: django/annotate_having
SELECT posts.id, COUNT(comments.id) AS n FROM posts LEFT OUTER JOIN comments ON (posts.id = comments.post_id)
GROUP BY posts.id HAVING COUNT(comments.id) > 1 ORDER BY posts.id LIMIT 20 OFFSET 20;

-- name: django/subquery
SELECT users.id, (SELECT u0.slug FROM posts u0 WHERE u0.author_id = (users.id) ORDER BY u0.created_at DESC LIMIT 1) AS newest
FROM users ORDER BY users.id LIMIT 20;

-- name: django/exists
SELECT users.id FROM users WHERE EXISTS (SELECT 1 AS a FROM posts u0 WHERE u0.author_id = (users.id) AND u0.score > 900 LIMIT 1)
ORDER BY users.id LIMIT 20;

-- name: django/exclude
SELECT posts.id FROM posts WHERE posts.author_id = 42 AND NOT (EXISTS (SELECT 1 AS a FROM post_tags u1 INNER JOIN tags u2 ON (u1.tag_id = u2.id)
WHERE u2.name = 'tag7' AND u1.post_id = (posts.id) LIMIT 1));

-- name: django/distinct_join
SELECT DISTINCT posts.id, posts.slug FROM posts INNER JOIN comments ON (posts.id = comments.post_id) WHERE comments.body > '8'
ORDER BY posts.id LIMIT 20;

-- name: django/filter_by_tag
SELECT posts.* FROM posts INNER JOIN post_tags ON (posts.id = post_tags.post_id) INNER JOIN tags ON (post_tags.tag_id = tags.id)
WHERE tags.name = 'tag7' ORDER BY posts.created_at DESC, posts.id LIMIT 10;

-- name: django/q_or
SELECT posts.id FROM posts WHERE (posts.author_id = 42 OR posts.editor_id = 52);

-- name: django/union
(SELECT id, total FROM orders WHERE user_id = 43) UNION (SELECT id, total FROM archived_orders WHERE user_id = 43) ORDER BY 1 DESC LIMIT 5;

-- name: django/distinct_on
SELECT DISTINCT ON (posts.author_id) posts.author_id, posts.created_at FROM posts ORDER BY posts.author_id, posts.created_at LIMIT 20;

-- name: django/sliced_prefetch
SELECT * FROM (SELECT comments.id, comments.post_id, ROW_NUMBER() OVER (PARTITION BY comments.post_id ORDER BY comments.id DESC) AS qual0
FROM comments WHERE comments.post_id IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10)) qualify WHERE qual0 <= 2;

-- name: django/json_contains
SELECT posts.id FROM posts WHERE posts.meta @> '{"ref": 4242}';

-- name: django/count_all
SELECT COUNT(*) AS n FROM posts;

-- name: django/count_filtered
SELECT COUNT(*) AS n FROM posts WHERE posts.status = 'flagged';

-- name: django/report
SELECT DATE_TRUNC('month', orders.placed_on) AS month, SUM(orders.total) FROM orders
WHERE orders.placed_on BETWEEN '2024-01-01'::date AND '2024-02-29'::date GROUP BY 1 ORDER BY 1;

-- name: django/update_through_join
UPDATE posts SET score = (posts.score + 1) WHERE posts.id IN (SELECT u0.id FROM posts u0 INNER JOIN users u1 ON (u0.author_id = u1.id)
WHERE u1.email = 'user42@example.com');

-- name: django/bulk_update
UPDATE posts SET score = (CASE WHEN (posts.id = 1) THEN 5 WHEN (posts.id = 2) THEN 6 WHEN (posts.id = 3) THEN 7 ELSE NULL END)::integer
WHERE posts.id IN (1, 2, 3);

-- name: rails/find_by
-- args: post-4242 | 1
SELECT posts.* FROM posts WHERE posts.deleted_at IS NULL AND posts.slug = $1 LIMIT $2;

-- name: rails/last
-- args: 1
SELECT posts.* FROM posts ORDER BY posts.id DESC LIMIT $1;

-- name: rails/uniqueness
-- args: user42@example.com | 43 | 1
SELECT 1 AS one FROM users WHERE users.email = $1 AND users.id != $2 LIMIT $3;

-- name: rails/find_each
-- args: published | 3000 | 1000
SELECT posts.* FROM posts WHERE posts.status = $1 AND posts.id > $2 ORDER BY posts.id ASC LIMIT $3;

-- name: rails/rare_value
-- args: flagged | 5
SELECT posts.* FROM posts WHERE posts.status = $1 ORDER BY posts.score DESC, posts.id LIMIT $2;

-- name: rails/common_value
-- args: published | 20
SELECT posts.* FROM posts WHERE posts.status = $1 ORDER BY posts.created_at DESC, posts.id DESC LIMIT $2;

-- name: rails/deep_offset
-- args: 20 | 9000
SELECT users.* FROM users ORDER BY users.created_at DESC LIMIT $1 OFFSET $2;

-- name: rails/deep_offset_by_key
-- args: 20 | 9000
SELECT users.* FROM users ORDER BY users.id LIMIT $1 OFFSET $2;

-- name: rails/offset
-- args: 25 | 1000
SELECT users.* FROM users ORDER BY users.created_at DESC LIMIT $1 OFFSET $2;

-- name: rails/eager_load_ids
-- args: 20
SELECT DISTINCT posts.created_at AS alias_0, posts.id FROM posts LEFT OUTER JOIN comments ON comments.post_id = posts.id
ORDER BY posts.created_at DESC, posts.id DESC LIMIT $1;

-- name: rails/eager_load
-- args: 1 | 2 | 3 | 4 | 5
SELECT posts.id, posts.slug, comments.*, users.name FROM posts LEFT OUTER JOIN comments ON comments.post_id = posts.id
LEFT OUTER JOIN users ON users.id = comments.user_id WHERE posts.id IN ($1, $2, $3, $4, $5);

-- name: rails/has_many_through
-- args: 42
SELECT DISTINCT tags.* FROM tags INNER JOIN post_tags ON tags.id = post_tags.tag_id INNER JOIN posts ON post_tags.post_id = posts.id
WHERE posts.author_id = $1;

-- name: rails/where_missing
-- args: 7
SELECT users.id FROM users LEFT OUTER JOIN orders ON orders.user_id = users.id WHERE users.team_id = $1 AND orders.id IS NULL;

-- name: rails/exists_with_join
-- args: true | 1
SELECT 1 AS one FROM posts INNER JOIN users ON users.id = posts.author_id WHERE users.active = $1 LIMIT $2;

-- name: rails/group_count
-- args: 20
SELECT COUNT(*) AS count_all, post_tags.post_id FROM post_tags GROUP BY post_tags.post_id ORDER BY post_tags.post_id LIMIT $1;

-- name: rails/maximum
-- args: 42
SELECT MAX(posts.created_at) FROM posts WHERE posts.author_id = $1;

-- name: rails/feed
-- args: 7 | 20
SELECT posts.* FROM posts WHERE posts.author_id IN (SELECT users.id FROM users WHERE users.team_id = $1)
ORDER BY posts.created_at DESC, posts.id LIMIT $2;

-- name: rails/tree
-- args: 300
WITH RECURSIVE reports AS (SELECT users.id FROM users WHERE users.id = $1
UNION ALL SELECT users.id FROM users JOIN reports ON users.manager_id = reports.id AND reports.id < 5000) SELECT id FROM reports;

-- name: rails/destroy
-- args: 42
DELETE FROM posts WHERE posts.id = $1;

-- name: rails/upsert_all
INSERT INTO tags (id, name) VALUES (1, 'tag1'), (2, 'tag2'), (-1, 'new') ON CONFLICT (name) DO UPDATE SET name = excluded.name RETURNING id;

-- name: prisma/find_many_in
-- args: 1 | 20 | 300 | 400 | 500 | 0
SELECT posts.id, posts.slug, posts.author_id FROM public.posts WHERE public.posts.author_id IN ($1, $2, $3, $4, $5) OFFSET $6;

-- name: prisma/cursor
-- args: 4000 | 20 | 1
SELECT posts.id, posts.slug FROM public.posts WHERE public.posts.id >= (SELECT public.posts.id FROM public.posts WHERE (public.posts.id) = ($1))
ORDER BY public.posts.id ASC LIMIT $2 OFFSET $3;

-- name: prisma/cursor_by_date
-- args: 4000 | 20 | 1
SELECT users.id FROM users, (SELECT users.created_at AS cursor_0 FROM users WHERE (users.id) = ($1)) AS order_cmp
WHERE users.created_at <= order_cmp.cursor_0 ORDER BY users.created_at DESC LIMIT $2 OFFSET $3;

-- name: prisma/relation_count
-- args: 42 | 1 | 0
SELECT users.id, COALESCE(aggr.n, 0) FROM users LEFT JOIN (SELECT posts.author_id, COUNT(*) AS n FROM posts WHERE 1=1 GROUP BY posts.author_id) AS aggr
ON (users.id = aggr.author_id) WHERE (users.id = $1 AND 1=1) LIMIT $2 OFFSET $3;

-- name: prisma/relation_count_page
-- args: 20 | 0
SELECT users.id, COALESCE(aggr.n, 0) FROM users LEFT JOIN (SELECT posts.author_id, COUNT(*) AS n FROM posts WHERE 1=1 GROUP BY posts.author_id) AS aggr
ON (users.id = aggr.author_id) WHERE 1=1 ORDER BY users.id ASC LIMIT $1 OFFSET $2;

-- name: prisma/some
-- args: 42 | 0
SELECT posts.id FROM posts WHERE (posts.id) IN (SELECT t1.post_id FROM comments AS t1 WHERE (t1.user_id = $1 AND t1.post_id IS NOT NULL)) OFFSET $2;

-- name: prisma/none
-- args: 7 | flagged | 0
SELECT users.id FROM users WHERE users.team_id = $1 AND NOT EXISTS (SELECT t0.author_id FROM posts AS t0
WHERE (t0.status = $2 AND (users.id) = (t0.author_id) AND t0.author_id IS NOT NULL)) OFFSET $3;

-- name: prisma/to_one_filter
-- args: user42@example.com | 0
SELECT posts.id FROM posts LEFT JOIN users AS j0 ON (j0.id) = (posts.author_id) WHERE (j0.email = $1 AND (j0.id IS NOT NULL)) OFFSET $2;

-- name: prisma/lateral_nested
-- args: 3 | 1 | 50
SELECT u.id, user_posts.data FROM users AS u LEFT JOIN LATERAL (SELECT COALESCE(JSONB_AGG(data), '[]') AS data FROM
  (SELECT JSONB_BUILD_OBJECT('slug', p.slug, 'comments', post_comments.data, 'editor', editor.data) AS data
   FROM (SELECT * FROM posts WHERE posts.author_id = u.id ORDER BY posts.created_at DESC LIMIT $1) AS p
   LEFT JOIN LATERAL (SELECT COALESCE(JSONB_AGG(data ORDER BY id), '[]') AS data FROM
     (SELECT c.id, JSONB_BUILD_OBJECT('body', c.body) AS data FROM comments AS c WHERE c.post_id = p.id) AS list) AS post_comments ON true
   LEFT JOIN LATERAL (SELECT JSONB_BUILD_OBJECT('name', e.name) AS data FROM users AS e WHERE e.id = p.editor_id LIMIT $2) AS editor ON true
  ) AS list) AS user_posts ON true
ORDER BY u.id LIMIT $3;

-- name: postgrest/lateral_embedded
-- args: 100
SELECT json_agg(page) FROM (SELECT posts.id, posts.slug, COALESCE(embedded.list, '[]') AS comments, row_to_json(author.*) AS author FROM posts
  LEFT JOIN LATERAL (SELECT json_agg(one) AS list FROM
    (SELECT comments.id, comments.body FROM comments WHERE comments.post_id = posts.id ORDER BY comments.id LIMIT 10) AS one) AS embedded ON true
  LEFT JOIN LATERAL (SELECT users.name FROM users WHERE users.id = posts.author_id LIMIT 1) AS author ON true
  ORDER BY posts.id LIMIT $1) AS page;

-- name: prisma/lateral_json
-- args: 3 | 20
SELECT t1.id, user_posts.data AS posts FROM users AS t1 LEFT JOIN LATERAL (SELECT COALESCE(JSONB_AGG(data), '[]') AS data FROM
(SELECT t4.data FROM (SELECT JSONB_BUILD_OBJECT('id', t3.id, 'slug', t3.slug) AS data, t3.created_at FROM
(SELECT t2.* FROM posts AS t2 WHERE t1.id = t2.author_id) AS t3) AS t4 ORDER BY t4.created_at DESC LIMIT $1) AS t5) AS user_posts ON true
ORDER BY t1.id ASC LIMIT $2;

-- name: prisma/count
-- args: 42 | 0
SELECT COUNT(*) FROM (SELECT posts.id FROM posts WHERE posts.author_id = $1 OFFSET $2) AS sub;

-- name: hibernate/optional_filters
-- args: NULL | 42 | NULL
select p.id, p.slug from posts p where ($1::text is null or p.status = $1) and ($2::bigint is null or p.author_id = $2)
and ($3::timestamptz is null or p.created_at >= $3);

-- name: hibernate/coalesce
-- args: user42@example.com | NULL
select u.id from users u where u.email = coalesce($1, u.email) and u.team_id = coalesce($2, u.team_id);

-- name: hibernate/optional_keyset
-- args: 4000 | 20
select p.id, p.slug from posts p where ($1::bigint is null or p.id > $1) order by p.id fetch first $2 rows only;

-- name: hibernate/like_parameter
-- args: Name 4711
select u.id from users u where u.name like ($1 || '%') escape '';

-- name: hibernate/keyset
-- args: 2024-01-02 00:00+00 | 2880 | 20
select p.id from posts p where (p.created_at, p.id) < ($1, $2) order by p.created_at desc, p.id desc fetch first $3 rows only;

-- name: hibernate/keyset_with_or
-- args: 2024-01-02 00:00+00 | 2880 | 20
select p.id from posts p where p.created_at > $1 or p.created_at = $1 and p.id > $2 order by p.created_at, p.id fetch first $3 rows only;

-- name: hibernate/nested_join
-- args: 42
select p.id, pt.tag_id, t.name from posts p left join (post_tags pt join tags t on t.id = pt.tag_id) on p.id = pt.post_id where p.author_id = $1;

-- name: hibernate/fetch_join_page
-- args: 20
select p.id, pt.tag_id, u.name from posts p join post_tags pt on pt.post_id = p.id join users u on u.id = p.author_id
order by p.id, pt.tag_id fetch first $1 rows only;

-- name: hibernate/table_per_class
-- args: 42
select o.id, o.clazz_, o.total from (select id, total, 1 as clazz_ from orders union all select id, total, 2 as clazz_ from archived_orders) o where o.id = $1;

-- name: hibernate/polymorphic_join
-- args: 7
select u.id, o.id, o.total from users u left join all_orders o on o.user_id = u.id where u.team_id = $1;

-- name: hibernate/composite_batch
-- args: 1 | 12 | 1 | 23 | 2 | 34
select pt.post_id, pt.tag_id from post_tags pt where (pt.post_id, pt.tag_id) in (($1, $2), ($3, $4), ($5, $6));

-- name: hibernate/array_batch
-- args: {1,20,300,4000,4001,4002}
select c.* from comments c where c.post_id = any ($1::int[]);

-- name: hibernate/delete_by_ctid
-- args: 2024-01-01 00:05+00
delete from events where ctid in (select ctid from events e where e.at < $1 order by e.at limit 100);

-- name: sql/union_view_page
SELECT * FROM all_orders ORDER BY id DESC LIMIT 20;

-- name: sql/distinct_on_view
SELECT id FROM latest_posts WHERE author_id = 42;

-- name: sql/join_to_grouped_view
SELECT u.id, t.total FROM users u JOIN user_totals t ON t.user_id = u.id WHERE u.email = 'user43@example.com';

-- name: sql/view_with_subquery
SELECT * FROM post_details ORDER BY id DESC LIMIT 20;

-- name: sql/join_on_array
SELECT u.id, p.slug FROM users u JOIN posts p ON p.id = ANY (u.favorites) WHERE u.team_id = 7;

-- name: sql/join_on_or
SELECT u.id, p.id FROM users u JOIN posts p ON p.author_id = u.id OR p.editor_id = u.id WHERE u.team_id = 7;

-- name: sql/join_on_range
SELECT d, count(e.at) FROM generate_series(timestamptz '2024-01-01 00:00+00', '2024-01-01 00:09+00', '1 minute') d
LEFT JOIN events e ON e.at >= d AND e.at < d + interval '1 minute' GROUP BY d;

-- name: sql/join_on_other_type
SELECT u.id, c.id FROM users u JOIN comments c ON c.created_at = u.created_at WHERE u.team_id = 7;

-- name: sql/running_total
SELECT id, sum(total) OVER (ORDER BY id) FROM orders ORDER BY id LIMIT 20;

-- name: sql/update_from_arrays
-- args: {1,2,3,4,5} | {9,8,7,6,5}
UPDATE posts SET score = v.score FROM unnest($1::bigint[], $2::int[]) AS v (id, score) WHERE posts.id = v.id;

-- name: sql/join_on_subquery
SELECT p.id, c.body FROM posts p LEFT JOIN comments c ON c.id = (SELECT max(id) FROM comments WHERE post_id = p.id AND user_id <> p.author_id)
WHERE p.id BETWEEN 9990 AND 10010;

-- name: sql/join_on_subquery_with_limit
SELECT u.id, p.slug FROM posts p JOIN users u ON p.id = (SELECT id FROM posts WHERE author_id = u.id ORDER BY created_at DESC, id LIMIT 1)
WHERE u.team_id = 7;

-- name: sql/visible_by_either_table
SELECT p.id FROM posts p JOIN users u ON u.id = p.author_id
WHERE u.team_id = 7 AND u.id NOT IN (SELECT user_id FROM comments WHERE post_id = 42) AND p.status = 'published' OR u.id = 42;

-- name: sql/newest_with_permission_checks
SELECT c.id FROM comments c JOIN posts p ON p.id = c.post_id JOIN users u ON u.id = p.author_id
WHERE p.score < 200 AND (u.active OR p.editor_id = u.id) AND (p.deleted_at IS NULL OR c.user_id = u.id) ORDER BY c.created_at DESC LIMIT 20;

-- name: queue/tied_priority
SELECT priority FROM jobs ORDER BY priority LIMIT 1 FOR UPDATE SKIP LOCKED;

-- name: queue/tied_by_id
SELECT id FROM jobs WHERE priority = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED;

-- name: queue/claim_batch
-- args: default | 10 | worker-1
WITH locked AS (SELECT id FROM jobs WHERE state = 'available' AND queue = $1 AND run_at <= now() ORDER BY priority, run_at, id LIMIT $2 FOR UPDATE SKIP LOCKED)
UPDATE jobs SET state = 'running', attempts = attempts + 1, locked_by = $3 FROM locked WHERE jobs.id = locked.id RETURNING jobs.id;

-- name: queue/claim_by_partial_index
-- args: available
UPDATE jobs SET state = 'running' WHERE id = (SELECT id FROM jobs WHERE state = $1 AND run_at <= now() ORDER BY run_at, id LIMIT 1 FOR UPDATE SKIP LOCKED)
RETURNING id;

-- name: queue/several_queues
-- args: {default,mail}
SELECT id FROM jobs WHERE state = 'available' AND queue = ANY ($1) ORDER BY run_at, id LIMIT 5 FOR UPDATE SKIP LOCKED;

-- name: queue/pop
DELETE FROM jobs WHERE id IN (SELECT id FROM jobs ORDER BY id LIMIT 10 FOR UPDATE SKIP LOCKED) RETURNING id;

-- name: queue/poll_empty
SELECT id FROM jobs WHERE state = 'retryable' AND run_at <= now() ORDER BY priority, run_at, id LIMIT 100 FOR UPDATE SKIP LOCKED;

-- name: queue/depth
SELECT queue, state, count(*) FROM jobs GROUP BY queue, state;

-- name: catalog/columns
SELECT a.attname, format_type(a.atttypid, a.atttypmod), pg_get_expr(d.adbin, d.adrelid), a.attnotnull, col_description(a.attrelid, a.attnum)
FROM pg_attribute a LEFT JOIN pg_attrdef d ON a.attrelid = d.adrelid AND a.attnum = d.adnum LEFT JOIN pg_type t ON a.atttypid = t.oid
WHERE a.attrelid = 'posts'::regclass AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum;

-- name: catalog/key_columns
SELECT k.column_name FROM information_schema.table_constraints c JOIN information_schema.key_column_usage k USING (constraint_schema, constraint_name)
WHERE c.table_name = 'post_tags' AND c.constraint_type = 'PRIMARY KEY' ORDER BY k.ordinal_position;

-- name: report/exists_of_unconnected_tables
SELECT p.id FROM posts p WHERE p.status = 'flagged' AND EXISTS (SELECT FROM users u, comments c WHERE u.id = p.author_id AND u.active AND c.post_id = p.id) ORDER BY 1;

-- name: report/not_exists_of_unconnected_tables
SELECT p.id FROM posts p WHERE p.status = 'flagged' AND NOT EXISTS (SELECT FROM users u, comments c WHERE u.id = p.author_id AND u.active AND c.post_id = p.id) ORDER BY 1;

-- name: report/correlated_join_with_inequality
SELECT p.id, (SELECT count(c.id) FROM posts later JOIN comments c ON c.post_id = later.id WHERE later.author_id = p.author_id AND later.created_at >= p.created_at)
FROM posts p WHERE p.id <= 100 ORDER BY 1;

-- name: report/large_tenant_by_name
SELECT i.id FROM invoices i JOIN accounts a ON a.id = i.account_id WHERE a.name = 'account1' AND i.issued_at > '2023-12-31 23:00+00' ORDER BY 1;

-- name: report/join_to_grouped_join
WITH chosen AS MATERIALIZED (SELECT post_id, user_id FROM comments WHERE id IN (5, 6, 7)),
  counted AS (SELECT c.post_id, count(u.id) AS n FROM chosen c LEFT JOIN users u ON u.id = c.user_id GROUP BY c.post_id)
SELECT p.slug, r.n FROM counted r JOIN posts p ON p.id = r.post_id ORDER BY 1;
