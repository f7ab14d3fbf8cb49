-- Powers and logarithms, rounding and templates of numbers.
select to_number('L12,345.6','L99,999.9'), to_number('$12,345.6','L99,999.9'), to_number('-12.5','S99.9'), to_number('12.5-','99.9S'), to_number('<12>','99PR'), to_number('1,2','9G9');
select to_char(1234.5,'L9,999.99'), to_char(-1234.5,'9999.9PR'), to_char(12,'"x\"y"99'), to_char(12,'\\99'), to_char(485,'RN'), to_char(12,'00099'), to_char(0.1,'0.9'), to_char(-0.1,'9.9'), to_char(12,'99th'), to_char(1e10,'9.99EEEE'), to_char(12345,'999');
select to_char(timestamp '2020-02-03 14:05:06.789', 'Day, DDth FMMonth YYYY HH12:MI:SS.MS AM "T" IW IYYY D J Q CC WW DDD'), to_char(interval '1 day 25 hours','DD HH24:MI:SS'), to_char(timestamp '0044-03-15 BC','YYYY BC AD b.c.');
select format('%*1$s|', 5), format('%-*s|', 5, 'a'), format('%2$s %1$s','a','b'), format('%I %L %s %%', 'a b', 'it''s', null), format('%L', null), format('%10s|%-10s|', 'a', 'b'), format('%*2$s|%s', 'a', 3, 'b');
select 1e-400::numeric = 0, '1e-400'::numeric, 0.1::float4, 0.1::float4::float8, 1e15::float8, 1e16::float8, 123456789012345678::float8, '-0'::float8;
select ln(2.5), ln(1e-10), exp(1.5), exp(-10.25), power(2.5,3.5), power(2,0.5::numeric), log(2,1024), log(100), sqrt(2::numeric), exp(0.0), power(0,0::numeric), ln(123456789012345678901234567890.5);
select ln(0::numeric);
select ln(-1::numeric);
select power(-8, 1/3::numeric);
select power(0, -1::numeric);
select exp(6000::numeric) is null, 2 ^ 0.5, 10 ^ -3::numeric, 1.1::numeric ^ 1000, factorial(25), gcd(12.5,2.5), lcm(12,18), div(-7,2::numeric), mod(-7.5,2), round(2.5), round(-2.5), round(2.5::float8), trunc(-2.567,2), ceil(-0.5), width_bucket(5.35,0.024,10.06,5);
select 7/2, -7/2, 7%3, -7%3, 7.0/2, 1/3.0, 10.0/3, 2::numeric/3, 1e-5/3, 100000000000000000000/7.0;
select exp(5999.9::numeric) is null; 
select exp(6000::numeric) is null; 
select exp(-5999::numeric) = 0, exp(-6000::numeric), exp(-6001::numeric) = 0, exp(-7000::numeric);
select power(10::numeric, 2605.5) is null;
select power(10::numeric, 2606.5) is null;
select power(2.5, 6600.5) is null;
select power(10::numeric, 3000) is null;
select power(10::numeric, -2606.5), power(10.0, -2700), power(2.5, -7000.5) = 0;
select power(1.5::numeric, 14855.5) is null;
select 10::numeric ^ 100000 is null, 0.5 ^ 20000 = 0;
select 10::numeric ^ 140000 is null;
select power('Infinity'::numeric, -1), power(-2.0, 3), power(-2.0, 0.5) ;
select ln('Infinity'::numeric), exp('-Infinity'::numeric), exp('NaN'::numeric), sqrt(-1::numeric);
select log(0.5::numeric, 8), log(10, 0.001), log(1.0000001::numeric), ln(0.99999999999), ln(1.5e100::numeric), ln(9.9e-200::numeric), log10(50::numeric);
select log(1::numeric, 5);
select exp(1::numeric), exp(0.1), exp(100.5), exp(-100.5), exp(700::numeric) > 0, exp(0.00000001);
select sqrt(123456789.123456789), sqrt(1e-30), sqrt(0.0001), 2^10, 2.0^10, 2.0^-3, (-8)^3, 3 ^ 0.5::float8, |/ 25.0, ||/ 27.0;
select 1.0/3.0, 1/3.000000000000000001, 1e20/3, 2.5 % 0.7, -7.5 % 2, abs(-1.50), sign(-2.5), scale(1.500), trim_scale(1.500), min_scale(1.500), 1.5::int, 2.5::int, -2.5::int, 0.5::float8::int;

-- The exact value of a float is rounded, half to even.
select to_char(3148.5::float8, '9999'), to_char(3149.5::float8, '9999'), to_char(99999.995::float8, '999999.99'), to_char(2.5::float4, 'FM9'), to_char(-0.5::float8, '9'), to_char(1234567.891::float4, '9999999.99');
select to_char(2.5::float8, 'FMRN'), to_char(3.5::float8, 'FMRN'), to_char(0.125::float8, '9V99'), to_char(1e15::float8, '9999999999999999.99');
select ln('5e-324'::float8) < -744;
-- Places that the number does not have, signs behind the number, and what is no Roman numeral.
SELECT to_char(1, 'FM0.##'), to_char(1, '0.xx'), to_char(1.5, 'FM9.9#'), to_char(1, 'FM9.xMI'), to_char(1, 'FM9D" EUR"'), to_char(1, 'FM9.99" EUR"'), to_char(9.995, '9.99EEEE');
SELECT to_number('12-', '99MI'), to_number('+12', 'SG99');
SELECT to_char(1e10::numeric, 'RN');
SELECT to_char('NaN'::numeric, 'RN');
SELECT '-Infinity'::float8 ^ 0.5;
SELECT '-Infinity'::numeric ^ 0.5;
SELECT atanh(1::float8), atanh(-1::float8);
select format('%*1$s|',5), format('%*2$s|','a',7);
select format('%1$*2$s|','ab',5), format('%-*s|',5,'ab'), format('%*s|',-5,'ab'), format('%2$s %1$s','a','b'), format('%I %L %%','A b','it''s'), format('%s',null), format('%L',null), format('%5s|%-5s|','a','b');
select format('%1$s %s','a','b'), format('%s');
select format('%0$s','a');
select format('%x','a');
select format('%');
select format('%*0$s','a');
select to_number('$12,345.67','L99,999.99'), to_number('-12.3','S99.9'), to_number('12-','99S'), to_number('<12>','99PR'), to_number('1 234','9G999'), to_number('12th','99th'), to_number('L12','L99'), to_number('€12','L99');
select to_number('','99');
select to_number('abc','99');
select to_number('1.23E4','9.99EEEE');
select to_number('MCMXCIX','RN');
select to_char(12,'\9\9'), to_char(12,'"a"99"b"'), to_char(12,'99\"x'), to_char(12,'"\"q"99'), to_char(12,'99\\'), to_char(1234.5,'L9,999.99'), to_char(12,'a99b'), to_char(12,'99"');
select 1e-400::float8;
select '1e-400'::float8;
select 1e400::float8;
select '1e-50'::float4;
select 1e-400, 1e-400 = 0, 4.9e-324::float8, '2e-324'::float8;
select ln(10), ln(2.0), ln(1e-20), ln(123456789012345678901234567890.5), exp(1.0), exp(10.5), exp(-10.0), exp(100.0);
select ln(0::numeric);
select ln(-1.0);
select log(100.0), log(2.0,64.0), log(3.5), log(0.001), log(10,1e30), log(2,0.125);
select log(0.0);
select log(1.0,5.0);
select power(2.0,100), power(2.0,0.5), power(1.0000001,1000000), power(0.0,0), power(0.0,5.5), power(-2.0,3), power(10.0,-20), power(3.3,-4.4);
select power(-2.0,0.5);
select power(0.0,-1);
select power(10.0,200000);
select exp(10000.0);
select exp(-10000.0), power(2.0,-20000) = 0, power(1e-100,100);
select 2.0^3.0, 2^3, 2.5^-2.5, sqrt(2.0), sqrt(1e-40), sqrt(123456789.123456789), sqrt(0.0), |/ 2.0, ||/ 27.0;
select sqrt(-1.0);
select ln('NaN'::numeric), exp('Infinity'::numeric), exp('-Infinity'::numeric), power('Infinity'::numeric,0), power('Infinity'::numeric,-1), power(1,'NaN'::numeric), ln('Infinity'::numeric), power('-Infinity'::numeric,3), power(0.5,'Infinity'::numeric);
select ln(1.0), ln(1), ln(0.99999999999999999999), exp(0.0), exp(1e-30), ln(exp(5.5)), exp(ln(7.25)), log(1e100), ln(1e500), exp(700.123456789);
select power(123.456,7.89), power(0.1,0.1), power(99999999.99,2), power(1.5,1234), power(7,-3.0), power(12345678901234567890.0,0.333333);
select div(7.5,2), mod(7.5,2), 7.5 % -2, round(2.5), round(-2.5), round(1234.567,-2), trunc(1234.567,1), ceil(-1.5), floor(-1.5), scale(1.230), min_scale(1.230), trim_scale(1.230), gcd(12.0,18), lcm(4.5,6), factorial(20), width_bucket(5.35,0.024,10.06,5);
SELECT to_char('NaN'::numeric, '999th');
SELECT to_char('NaN'::float8, '999.9th'), to_char('-Infinity'::numeric, '99999999th'), to_char('Infinity'::float8, '999th');
SELECT to_number('-1.2', '9.9S'), to_number('-12.5', '99D9S'), to_number('+1.5-', '99.9S'), to_number('-12', '99.9S'), to_number('1.2-', '9.9S');

-- Powers of numbers that are very close to 1.
SELECT (1 + 1e-20) ^ 1e20, (1 - 1e-20) ^ 1e21, (1 + 1e-15) ^ 1e17, (1 + 1e-9) ^ 1e11, (-1 - 1e-30) ^ (1e30 + 1), (1 + 1e-20) ^ 2.7;
SELECT round((1 + 1e-400) ^ 1e400, 20), 1.000 ^ 1e400, (1 - 1e-20) ^ 1e30 = 0;
SELECT (1 + 1e-20) ^ 1e30;

-- The precision of one item of an IN list does not apply to the others.
SELECT x IN (p, x), x NOT IN (p, x), x IN (p, 5), 1e20 IN (p, 5), x = ANY (ARRAY[p, x]), d IN (d0, d), d IN (d0, '2021-01-01'), t IN (s, t)
FROM (SELECT 1.0::numeric(8, 1), 1.04, '2020-01-01'::timestamp(0), '2020-01-01 00:00:00.4'::timestamp, 'abc'::varchar(3), 'abcdef'::varchar OFFSET 0) v (p, x, d0, d, s, t);
