-- Arrays as the arguments of functions that take any number.
select concat(variadic array[1,2,3]), concat_ws(',', variadic array['a',null,'b']), concat_ws(null, variadic array['a']);
select concat_ws(',', variadic string_to_array('a b c',' '));
select concat(variadic '{}'::int[]), concat(variadic array[true,false]);
select concat(variadic array[[1,2],[3,4]]);
select format('%s-%s', variadic array['x','y']), format('%2$s %1$s', variadic array[1,2]);
select jsonb_extract_path('{"a":{"b":1}}', variadic array['a','b']), jsonb_extract_path_text('{"a":{"b":"z"}}', variadic '{a,b}');
select json_extract_path('{"a":{"b":1}}', variadic array['a','b']), json_extract_path_text('{"a":{"b":"z"}}', variadic '{a,b}'::text[]);
select num_nulls(variadic array[1,null,3]), num_nonnulls(variadic array[1,null,3]);
select json_build_array(variadic array[1,2]), jsonb_build_object(variadic array['a','b']);
