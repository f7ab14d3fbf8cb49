-- These queries were written for ssmr and are not TPC-H's. Each has the shape of the TPC-H query with the same number.

-- 1: many numeric aggregates over almost all items, in a few groups
SELECT state, outcome, count(*) AS items, sum(units) AS units, sum(amount) AS gross, sum(amount * (1 - rebate)) AS net,
    sum(amount * (1 - rebate) * (1 + duty)) AS billed, avg(units), avg(amount), avg(rebate)
FROM item
WHERE sent < date '2022-09-01'
GROUP BY state, outcome
ORDER BY state, outcome;
-- 2: a correlated minimum over a join: the cheapest regional offer for some products
SELECT p.id, p.studio, v.name, v.balance, c.name, v.address, v.phone, v.note
FROM product p
    JOIN offer o ON o.product_id = p.id
    JOIN vendor v ON v.id = o.vendor_id
    JOIN country c ON c.id = v.country_id
    JOIN zone z ON z.id = c.zone_id
WHERE z.name = 'Alpine' AND p.weight = 20 AND p.kind LIKE '%walnut' AND o.cost = (
    SELECT min(o.cost)
    FROM offer o JOIN vendor v ON v.id = o.vendor_id JOIN country c ON c.id = v.country_id JOIN zone z ON z.id = c.zone_id
    WHERE o.product_id = p.id AND z.name = 'Alpine')
ORDER BY v.balance DESC, v.name, p.id
LIMIT 100;
-- 3: the first groups of a join of three tables: the largest backlogs of hotels on one day
SELECT s.id, s.placed, s.depot, sum(i.amount * (1 - i.rebate)) AS backlog
FROM buyer b JOIN sale s ON s.buyer_id = b.id JOIN item i ON i.sale_id = s.id
WHERE b.trade = 'hotel' AND s.placed < date '2019-04-01' AND i.sent > date '2019-04-01'
GROUP BY s.id, s.placed, s.depot
ORDER BY backlog DESC, s.id
LIMIT 10;
-- 4: a semi-join: a quarter's sales with a late item
SELECT s.service, count(*) AS late_sales
FROM sale s
WHERE s.placed >= date '2017-04-01' AND s.placed < date '2017-04-01' + interval '3 months'
    AND EXISTS (SELECT 1 FROM item i WHERE i.sale_id = s.id AND i.arrived > i.promised)
GROUP BY s.service
ORDER BY s.service;
-- 5: a join with a cycle: a year's domestic trade in one zone
SELECT c.name, sum(i.amount * (1 - i.rebate)) AS net
FROM buyer b
    JOIN sale s ON s.buyer_id = b.id
    JOIN item i ON i.sale_id = s.id
    JOIN vendor v ON v.id = i.vendor_id AND v.country_id = b.country_id
    JOIN country c ON c.id = v.country_id
    JOIN zone z ON z.id = c.zone_id
WHERE z.name = 'Nordic' AND s.placed >= date '2018-01-01' AND s.placed < date '2018-01-01' + interval '1 year'
GROUP BY c.name
ORDER BY net DESC;
-- 6: a selective scan with one sum: the cost of some rebates
SELECT sum(rebate * amount) AS rebates
FROM item
WHERE units <= 23 AND rebate BETWEEN 0.03 AND 0.05
    AND sent >= date '2020-01-01' AND sent < date '2020-01-01' + interval '1 year';
-- 7: a disjunction across two uses of a table: the trade between two countries
SELECT origin, destination, year, sum(net)
FROM (
    SELECT cv.name AS origin, cb.name AS destination, extract(year FROM i.sent) AS year, i.amount * (1 - i.rebate) AS net
    FROM vendor v
        JOIN item i ON i.vendor_id = v.id
        JOIN sale s ON s.id = i.sale_id
        JOIN buyer b ON b.id = s.buyer_id
        JOIN country cv ON cv.id = v.country_id
        JOIN country cb ON cb.id = b.country_id
    WHERE i.sent BETWEEN date '2018-01-01' AND date '2019-12-31'
        AND (cv.name = 'Spain' AND cb.name = 'Portugal' OR cv.name = 'Portugal' AND cb.name = 'Spain')) AS exports
GROUP BY origin, destination, year
ORDER BY origin, destination, year;
-- 8: a join of eight tables with one selective filter: a country's part in the sales of one kind of product
SELECT year, sum(CASE WHEN origin = 'Poland' THEN net ELSE 0 END) / sum(net) AS fraction
FROM (
    SELECT extract(year FROM s.placed) AS year, cv.name AS origin, i.amount * (1 - i.rebate) AS net
    FROM product p
        JOIN item i ON i.product_id = p.id
        JOIN vendor v ON v.id = i.vendor_id
        JOIN sale s ON s.id = i.sale_id
        JOIN buyer b ON b.id = s.buyer_id
        JOIN country cb ON cb.id = b.country_id
        JOIN zone z ON z.id = cb.zone_id
        JOIN country cv ON cv.id = v.country_id
    WHERE p.kind = 'desk oiled oak' AND z.name = 'Eastern' AND s.placed BETWEEN date '2019-01-01' AND date '2020-12-31') AS desks
GROUP BY year
ORDER BY year;
-- 9: large joins, one of them on two columns, below a substring filter: the margin of a product family
SELECT origin, year, sum(margin)
FROM (
    SELECT c.name AS origin, extract(year FROM s.placed) AS year, i.amount * (1 - i.rebate) - i.units * o.cost AS margin
    FROM product p
        JOIN item i ON i.product_id = p.id
        JOIN vendor v ON v.id = i.vendor_id
        JOIN offer o ON o.product_id = i.product_id AND o.vendor_id = i.vendor_id
        JOIN sale s ON s.id = i.sale_id
        JOIN country c ON c.id = v.country_id
    WHERE p.name LIKE '%eastbrook%') AS family
GROUP BY origin, year
ORDER BY origin, year DESC;
-- 10: grouping by wide keys: the buyers with the most expensive complaints
SELECT b.id, b.name, b.address, c.name, b.phone, b.balance, b.note, sum(i.amount * (1 - i.rebate)) AS disputed
FROM buyer b JOIN sale s ON s.buyer_id = b.id JOIN item i ON i.sale_id = s.id JOIN country c ON c.id = b.country_id
WHERE i.outcome = 'c' AND s.placed >= date '2017-07-01' AND s.placed < date '2017-07-01' + interval '3 months'
GROUP BY b.id, b.name, b.address, c.name, b.phone, b.balance, b.note
ORDER BY disputed DESC, b.id
LIMIT 20;
-- 11: HAVING with a subquery that repeats the join: the products that tie up the most capital in one country
SELECT o.product_id, sum(o.stock * o.cost) AS capital
FROM offer o JOIN vendor v ON v.id = o.vendor_id JOIN country c ON c.id = v.country_id
WHERE c.name = 'Sweden'
GROUP BY o.product_id
HAVING sum(o.stock * o.cost) > (
    SELECT sum(o.stock * o.cost) / (10000 * :scale)
    FROM offer o JOIN vendor v ON v.id = o.vendor_id JOIN country c ON c.id = v.country_id
    WHERE c.name = 'Sweden')
ORDER BY capital DESC, o.product_id;
-- 12: comparisons between columns, and conditional counts: delays that two carriers caused
SELECT i.carrier,
    sum(CASE WHEN s.service IN ('overnight', 'express') THEN 1 ELSE 0 END) AS fast,
    sum(CASE WHEN s.service NOT IN ('overnight', 'express') THEN 1 ELSE 0 END) AS other
FROM sale s JOIN item i ON i.sale_id = s.id
WHERE i.carrier IN ('barge', 'train') AND i.sent < i.promised AND i.promised < i.arrived
    AND i.arrived >= date '2021-01-01' AND i.arrived < date '2021-01-01' + interval '1 year'
GROUP BY i.carrier
ORDER BY i.carrier;
-- 13: an outer join with two levels of grouping: a histogram of the sales per buyer
SELECT sales, count(*) AS buyers
FROM (
    SELECT b.id, count(s.id)
    FROM buyer b LEFT JOIN sale s ON s.buyer_id = b.id AND s.note NOT LIKE '%damaged%replacement%'
    GROUP BY b.id) AS counted (buyer_id, sales)
GROUP BY sales
ORDER BY buyers DESC, sales;
-- 14: a ratio of sums over a join: the percentage of chairs in one month
SELECT 100.0 * sum(CASE WHEN p.kind LIKE 'chair%' THEN i.amount * (1 - i.rebate) ELSE 0 END) / sum(i.amount * (1 - i.rebate))
FROM item i JOIN product p ON p.id = i.product_id
WHERE i.sent >= date '2020-05-01' AND i.sent < date '2020-05-01' + interval '1 month';
-- 15: a common table expression that is read twice: the best vendor of a quarter
WITH turnover AS (
    SELECT vendor_id, sum(amount * (1 - rebate)) AS net
    FROM item
    WHERE sent >= date '2020-10-01' AND sent < date '2020-10-01' + interval '3 months'
    GROUP BY vendor_id)
SELECT v.id, v.name, v.phone, v.address, t.net
FROM vendor v JOIN turnover t ON t.vendor_id = v.id
WHERE t.net = (SELECT max(net) FROM turnover)
ORDER BY v.id;
-- 16: NOT IN and a distinct count: the number of vendors in good standing for each sort of product
SELECT p.series, p.kind, p.weight, count(DISTINCT o.vendor_id) AS vendors
FROM offer o JOIN product p ON p.id = o.product_id
WHERE p.weight IN (2, 5, 10, 15, 25, 30, 40, 50) AND p.series <> 'D2' AND p.kind NOT LIKE 'bench raw%'
    AND o.vendor_id NOT IN (SELECT id FROM vendor WHERE note LIKE '%Audit%failed%')
GROUP BY p.series, p.kind, p.weight
ORDER BY vendors DESC, p.series, p.kind, p.weight;
-- 17: a correlated average over the largest table: the value of unusually small items
SELECT sum(i.amount) / 12 AS twelfth
FROM item i JOIN product p ON p.id = i.product_id
WHERE p.series = 'B4' AND p.packing = 'tall crate'
    AND i.units < (SELECT avg(other.units) / 5 FROM item other WHERE other.product_id = p.id);
-- 18: IN over a grouping with very many groups: the bulkiest sales
SELECT s.id, s.placed, s.total, b.id, b.name, sum(i.units)
FROM buyer b JOIN sale s ON s.buyer_id = b.id JOIN item i ON i.sale_id = s.id
WHERE s.id IN (SELECT sale_id FROM item GROUP BY sale_id HAVING sum(units) > 300)
GROUP BY s.id, s.placed, s.total, b.id, b.name
ORDER BY s.total DESC, s.id
LIMIT 100;
-- 19: a disjunction whose branches each repeat the join condition: the value of three campaigns
SELECT sum(i.amount * (1 - i.rebate)) AS net
FROM item i, product p
WHERE p.id = i.product_id AND i.carrier IN ('van', 'bicycle') AND i.handling = 'carry upstairs' AND p.series = 'A3'
        AND p.packing IN ('flat crate', 'flat carton', 'flat foil', 'flat sack') AND p.weight BETWEEN 1 AND 5 AND i.units BETWEEN 2 AND 12
    OR p.id = i.product_id AND i.carrier IN ('van', 'bicycle') AND i.handling = 'carry upstairs' AND p.series = 'C1'
        AND p.packing IN ('wide crate', 'wide pallet', 'wide tube', 'wide frame') AND p.weight BETWEEN 1 AND 10 AND i.units BETWEEN 15 AND 25
    OR p.id = i.product_id AND i.carrier IN ('van', 'bicycle') AND i.handling = 'carry upstairs' AND p.series = 'E5'
        AND p.packing IN ('heavy crate', 'heavy pallet', 'heavy sack', 'heavy frame') AND p.weight BETWEEN 1 AND 15 AND i.units BETWEEN 30 AND 40;
-- 20: nested IN with a correlated sum: the vendors who have overstocked a product family
SELECT v.name, v.address
FROM vendor v JOIN country c ON c.id = v.country_id
WHERE c.name = 'Finland' AND v.id IN (
    SELECT o.vendor_id
    FROM offer o
    WHERE o.product_id IN (SELECT id FROM product WHERE name LIKE 'oldgate%') AND o.stock > (
        SELECT sum(i.units) / 2
        FROM item i
        WHERE i.product_id = o.product_id AND i.vendor_id = o.vendor_id
            AND i.sent >= date '2021-01-01' AND i.sent < date '2021-01-01' + interval '1 year'))
ORDER BY v.name;
-- 21: a semi-join and an anti-join with inequalities: the vendors who alone were late in a shared sale
SELECT v.name, count(*) AS delays
FROM vendor v JOIN item i ON i.vendor_id = v.id JOIN sale s ON s.id = i.sale_id JOIN country c ON c.id = v.country_id
WHERE c.name = 'Austria' AND s.state = 's' AND i.arrived > i.promised
    AND EXISTS (SELECT 1 FROM item other WHERE other.sale_id = i.sale_id AND other.vendor_id <> i.vendor_id)
    AND NOT EXISTS (
        SELECT 1 FROM item late WHERE late.sale_id = i.sale_id AND late.vendor_id <> i.vendor_id AND late.arrived > late.promised)
GROUP BY v.name
ORDER BY delays DESC, v.name
LIMIT 100;
-- 22: an anti-join, an uncorrelated average and substrings: wealthy buyers who have never bought anything
SELECT prefix, count(*) AS buyers, sum(balance)
FROM (
    SELECT substr(b.phone, 2, 2) AS prefix, b.balance
    FROM buyer b
    WHERE substr(b.phone, 2, 2) IN ('30', '34', '37', '41', '45', '48', '52')
        AND NOT EXISTS (SELECT 1 FROM sale s WHERE s.buyer_id = b.id)
        AND b.balance > (
            SELECT avg(balance) FROM buyer WHERE balance > 0 AND substr(phone, 2, 2) IN ('30', '34', '37', '41', '45', '48', '52'))) AS dormant
GROUP BY prefix
ORDER BY prefix;
