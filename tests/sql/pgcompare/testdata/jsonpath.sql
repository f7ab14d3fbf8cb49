-- Paths as they are written, and as they are read.
SELECT '$.a[*] ? (@.b > 1 && !(@.c == "x")).d.size()'::jsonpath, 'strict $.a.**{2 to last}.type()'::jsonpath, '$.*[1, 2 to last - 1].**'::jsonpath, '($.a + 1) * -2 / 3.50 % .5'::jsonpath;
SELECT '$ ? (exists(@.x ? (@ > 1)) || (@.y < 2) is unknown)'::jsonpath, '$x."a b"'::jsonpath, '$."a\u0041"'::jsonpath, 'lax $ ? (@.a starts with "b" || @ like_regex "^c" flag "im")'::jsonpath, pg_typeof('$'::jsonpath);
SELECT '$.a b'::jsonpath;
SELECT ''::jsonpath;
SELECT '@.a'::jsonpath;
SELECT 'last'::jsonpath;
SELECT '$.a ? (@ like_regex "(")'::jsonpath;
SELECT '$[1'::jsonpath;
SELECT '$.1a'::jsonpath;
-- What they find. In lax mode arrays are taken apart, and what is missing is none.
SELECT '{"a":[1,2,{"b":3}]}'::jsonb @? '$.a[*].b', '{"a":1}'::jsonb @@ '$.a == 1', '{"a":1}'::jsonb @? 'strict $.b', '{"a":1}'::jsonb @@ '$.a';
SELECT jsonb_path_query('{"a":[1,2,3,4,5]}', '$.a[*] ? (@ >= $min && @ <= $max)', '{"min":2,"max":4}'), jsonb_path_query('{"a":[1,2,{"b":[3,4]}]}', '$.a.b');
SELECT jsonb_path_query_array('[1,"2",null,true,{"a":1},[1,2]]', '$[*].type()'), jsonb_path_query_array('[1,-2.5]', '$[*].abs()'), jsonb_path_query_array('[1.5,-2.5]', '$.floor()'), jsonb_path_query_array('["1.5", 2]', '$[*].double()');
SELECT jsonb_path_query_first('[1,2,3]', '$[last]'), jsonb_path_query_first('[]', '$[last]'), jsonb_path_query_array('[1,2,3]', '$[0 to 1]'), jsonb_path_query_array('[0,1,2]', '$[1.9, 0]'), jsonb_path_query_array('[1,2,3]', '-$[*]');
SELECT * FROM jsonb_path_query('{"a":[1,[2,{"c":3}]]}', '$.**') AS x;
SELECT * FROM jsonb_path_query('{"a":[1,[2,{"c":3}]]}', '$.**{2 to last}') AS x;
SELECT jsonb_path_query('{"a":1,"b":[1,2]}', '$.keyvalue()'), jsonb_path_exists('{"a":1}', 'strict $.b', silent => true), jsonb_path_match('{"a":1}', '$.a < 3');
SELECT jsonb_path_query_array('[null,1,"a",true]', '$[*] ? (@ != null)'), jsonb_path_query_array('[null,1,"a",true]', '$[*] ? ((@ > 0) is unknown)'), jsonb_path_query_array('["abc","ABD","a\nb"]', '$[*] ? (@ like_regex "^ab" flag "i" || @ like_regex "a.b" flag "s")');
-- What is not there is an error in strict mode, unless it is silent.
SELECT jsonb_path_query('{"a":1}', 'strict $.b');
SELECT jsonb_path_query('{"a":1}', 'strict $.b', '{}', true);
SELECT jsonb_path_query('[1]', 'strict $[3]');
SELECT jsonb_path_query('1', 'strict $[*]');
SELECT jsonb_path_query('1', 'strict $.*');
SELECT jsonb_path_query('"a"', '$.abs()');
SELECT jsonb_path_query('[1,2]', '$ + 1');
SELECT jsonb_path_query('[1]', '$ / 0');
SELECT jsonb_path_query('"a"', '-$');
SELECT jsonb_path_match('{"a":1}', '$.a');
SELECT jsonb_path_query('{"a":1}', '$x');
SELECT jsonb_path_query('{"a":1}', '$', '1');
SELECT jsonb_path_query_first('[{"a":1},{"b":2}]', 'strict $[*].a', '{}', true), jsonb_path_query_array('[{"a":1},{"b":2}]', 'strict $[*].a', '{}', true);
SELECT jsonb_path_exists('[{"a":1},{"b":2}]', 'strict $[*].a', '{}', true), jsonb_path_match('[{"a":true},{"b":2}]', 'strict $[*].a', '{}', true);
SELECT '[{"a":1},{"b":2}]'::jsonb @? 'strict $[*].a', '[{"a":true},{"b":2}]'::jsonb @@ 'strict $[*].a', '[{"a":3},{"b":2}]'::jsonb @@ 'strict $[*].a';
SELECT jsonb_path_match('[{"a":true},{"b":2}]', 'strict $[*].a');
SELECT jsonb_path_match('[1, null]', 'strict $[1]'), jsonb_path_match('[1]', '$', '{}', true);

-- Accessors after parentheses.
SELECT '(5).abs()'::jsonpath, '(-1.5).abs()'::jsonpath, '(1)[0]'::jsonpath, '1 ? (@ > 0)'::jsonpath;
SELECT jsonb_path_query_array('[-3]', p::jsonpath) FROM unnest(ARRAY['(-5).abs()', '$[*] ? ((@ + 1).abs() == 2)', '1 + ($[0] * 2).abs()', '(exists($)).type()', '(!(1 == 1)).type()', '((1 == 1) is unknown).type()']) p;
