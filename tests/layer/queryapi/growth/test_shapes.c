/* A query for a few entities costs the same however many others the database has: see growth.h. */
#include "growth.h"

#define WHERE(rest) SELECT("* FROM A WHERE " rest)
#define ORDER(rest) SELECT("* FROM A ORDER BY " rest)
#define A(id) KEY(ID("A", id))

/* clang-format off */

/* `v` is unique, ten entities share a value of `ten`, and half of them one of `odd`. */
#define ORDERS PUT(A("$(i)"), NUMBER("v", "$(i)") NUMBER("ten", "$(i/10)") NUMBER("odd", "$(i%2)") \
                              HAS("vector", VECTOR("$(i)")))

SHAPE(filters, ORDERS, PUT(KEY(ID("B", "1")), ""), .requests = {
    { GET(A("$(a)") A("7") A("$(z)")), "$(a) $(z)" },
    { SELECT("* FROM A"), "$(a) .. $(z) ($(n))", LINEAR },
    { SELECT("* FROM A LIMIT 10"), "$(a) .. $(a+9) (10)" },
    { SELECT("* FROM B"), "1" },
    { SELECT("* WHERE __key__ >= KEY(A, $(z))"), "$(z) 1" },
    { SELECT("__key__ FROM A"), "$(a) .. $(z) ($(n))", LINEAR },
    { SELECT("__key__ FROM A WHERE odd = 1 LIMIT 2"), "$(a+1) $(a+3)" },
    { WHERE("__key__ = KEY(A, $(m))"), "$(m)" },
    { WHERE("__key__ IN ARRAY(KEY(A, $(a)), KEY(A, $(z)))"), "$(a) $(z)" },
    { WHERE("v = $(m)"), "$(m)" },
    { WHERE("v = 7"), "" },
    { WHERE("odd = 1"), "$(a+1) .. $(z) ($(n/2))", LINEAR },
    { WHERE("odd = 1 AND __key__ > KEY(A, $(m)) LIMIT 2"), "$(m+1) $(m+3)" },
    { WHERE("odd = 1 AND ten = $(m/10)"), "$(m+1) .. $(m+9) (5)" },
    { WHERE("odd = 1 AND ten = $(m/10) AND v = $(m+1)"), "$(m+1)" },
    { WHERE("v > $(m) LIMIT 2"), "$(m+1) $(m+2)" },
    { WHERE("v >= $(m) AND v < $(m+10)"), "$(m) .. $(m+9) (10)" },
    { WHERE("v IN ARRAY($(a), $(m), $(z))"), "$(a) $(m) $(z)" },
    { WHERE("odd IN ARRAY(0, 1) LIMIT 3"), "$(a) $(a+1) $(a+2)" },
    { WHERE("v = $(z) OR ten = $(m/10)"), "$(m) .. $(z) (11)" },
    { WHERE("v = $(a) OR odd = 1 LIMIT 3"), "$(a) $(a+1) $(a+3)" },
    { WHERE("v < $(a+1) OR v > $(z-1)"), "$(a) $(z)" },
    { WHERE("odd != 0 LIMIT 2"), "$(a+1) $(a+3)" },
    { WHERE("odd NOT IN ARRAY(0, 1)"), "" },
    { NEAREST("A", "ten", "$(m/10)", "0"), "$(m) $(m+1) $(m+2)" },
    { TOTAL("COUNT(*) FROM A WHERE ten = $(m/10)"), "10" },
    { TOTAL("COUNT(*) FROM A WHERE ten = $(m/10) AND odd = 1"), "5" },
    { TOTAL("COUNT(*) FROM A WHERE v > $(z-3)"), "3" },
    { TOTAL("COUNT_UP_TO(10) FROM A"), "10" },
    { TOTAL("COUNT_UP_TO(10) FROM A WHERE v > $(a)"), "10" },
    { TOTAL("COUNT_UP_TO(10) FROM A WHERE odd IN ARRAY(0, 1)"), "10" },
    { TOTAL("SUM(v) FROM A WHERE v < $(a+2)"), "200001" },
    { AGGREGATE, "AGGREGATE SUM(v) OVER (SELECT * FROM A ORDER BY v LIMIT 2)", "200001" },
    /* These read every match. */
    { NEAREST("A", "odd", "1", "0"), "$(a+1) $(a+3) $(a+5)", LINEAR },
    { TOTAL("COUNT(*) FROM A"), "$(n)", LINEAR },
    { TOTAL("SUM(odd) FROM A"), "$(n/2)", LINEAR },
    { WRITE(PUT(A("$(m)"), NUMBER("odd", "1")) DELETE(A("$(z)"))), "" },
})

SHAPE(orders_and_cursors, ORDERS, .requests = {
    { ORDER("v LIMIT 2"), "$(a) $(a+1)" },
    { ORDER("v DESC LIMIT 2"), "$(z) $(z-1)" },
    { ORDER("__key__ DESC LIMIT 2"), "$(z) $(z-1)" },
    { ORDER("odd LIMIT 2"), "$(a) $(a+2)" },
    { ORDER("odd DESC LIMIT 2"), "$(z) $(z-2)" },
    { ORDER("odd, __key__ DESC LIMIT 2"), "$(z-1) $(z-3)" },
    { ORDER("odd DESC, __key__ LIMIT 2"), "$(a+1) $(a+3)" },
    { ORDER("ten DESC, __key__ LIMIT 11"), "$(z-9) .. $(z-19) (11)" },
    { ORDER("v LIMIT 2 OFFSET 20"), "$(a+20) $(a+21)" },
    { ORDER("v DESC LIMIT 2 OFFSET 20"), "$(z-20) $(z-21)" },
    { SELECT("v FROM A WHERE v >= $(m) LIMIT 2"), "$(m) $(m+1)" },
    { SELECT("DISTINCT odd FROM A"), "$(a) $(a+1)" },
    { SELECT("DISTINCT odd FROM A ORDER BY odd DESC"), "$(z) $(z-1)" },
    { SELECT("DISTINCT ON (odd) * FROM A ORDER BY odd DESC, __key__"), "$(a+1) $(a)" },
    { SELECT("DISTINCT ten FROM A LIMIT 2"), "$(a) $(a+10)" },
    { SELECT("DISTINCT ten FROM A"), "$(a) .. $(z-9) ($(n/10))", LINEAR },
    /* An offset reads what it skips, and a cursor does not. */
    { ORDER("__key__ LIMIT 1 OFFSET $(n/2)"), "$(m)", LINEAR },
    { ORDER("__key__ LIMIT 2 OFFSET @cursor"), "$(m+1) $(m+2)" },
    { WHERE("odd IN ARRAY(0, 1) LIMIT 2 OFFSET @cursor"), "$(m+1) $(m+2)" },
    { ORDER("v DESC LIMIT 1 OFFSET $(n/2)"), "$(m-1)", LINEAR },
    { ORDER("v DESC LIMIT 2 OFFSET @cursor"), "$(m-2) $(m-3)" },
    { WHERE("v <= $(m) ORDER BY v DESC LIMIT @cursor"), "$(m) $(m-1)" },
    { ORDER("odd LIMIT 1 OFFSET $(n/4)"), "$(m)", LINEAR },
    { ORDER("odd LIMIT 2 OFFSET @cursor"), "$(m+2) $(m+4)" },
    { ORDER("odd DESC, __key__ LIMIT 1 OFFSET $(n/4)"), "$(m+1)", LINEAR },
    { ORDER("odd DESC, __key__ LIMIT 2 OFFSET @cursor"), "$(m+3) $(m+5)" },
    { ORDER("ten DESC, __key__ LIMIT 1 OFFSET $(n/2)"), "$(m-10)", LINEAR },
})

/* Without its index, a query sorts what the best filter finds. */
SHAPE(missing_indexes, ORDERS, .sorts = true, .requests = {
    { WHERE("ten = $(m/10) ORDER BY v DESC LIMIT 2"), "$(m+9) $(m+8)" },
    { WHERE("odd = 1 ORDER BY v DESC LIMIT 2"), "$(z) $(z-2)", LINEAR },
})

SHAPE(composite_indexes, ORDERS,
      .indexes = INDEX("A", UP("odd") UP("v")) INDEX("A", UP("ten") UP("v")), .requests = {
    { WHERE("odd = 1 ORDER BY v LIMIT 2"), "$(a+1) $(a+3)" },
    { WHERE("odd = 1 AND v < $(m) ORDER BY v DESC LIMIT 2"), "$(m-1) $(m-3)" },
    { WHERE("odd IN ARRAY(0, 1) AND v > $(m) LIMIT 2"), "$(m+1) $(m+2)" },
    { WHERE("odd = 1 AND ten = $(m/10) ORDER BY v"), "$(m+1) .. $(m+9) (5)" },
    { WHERE("ten > $(m/10) AND v > $(m+15) LIMIT 2"), "$(m+16) $(m+17)" },
    { WHERE("odd >= 0 AND v > $(z-2)"), "$(z-1) $(z)" },
    { SELECT("v FROM A WHERE odd = 1 LIMIT 2"), "$(a+1) $(a+3)" },
    { SELECT("DISTINCT ON (odd) odd, v FROM A ORDER BY odd, v"), "$(a) $(a+1)" },
    { TOTAL("COUNT(*) FROM A WHERE odd = 1 AND v > $(z-4)"), "2" },
    { TOTAL("SUM(v) FROM A WHERE ten = $(a/10)"), "1000045" },
})

/* Many parents have ten children each, and one has very many. */
SHAPE(ancestors, PUT(KEY(ID("P", "$(i/10)") ID("A", "$(i)")), NUMBER("v", "1"))
                 PUT(KEY(ID("P", "1") ID("A", "$(i)")), NUMBER("v", "$(i)")),
      PUT(KEY(ID("P", "1") ID("B", "7")), ""), ANCESTOR_INDEX("A", DOWN("v")), .requests = {
    { WHERE("__key__ HAS ANCESTOR KEY(P, $(m/10))"), "$(m) .. $(m+9) (10)" },
    { WHERE("__key__ HAS ANCESTOR KEY(P, $(m/10)) AND v = 1"), "$(m) .. $(m+9) (10)" },
    { WHERE("__key__ HAS ANCESTOR KEY(P, 1) AND v = 1"), "" },
    { WHERE("__key__ HAS ANCESTOR KEY(P, 1) AND v < $(m) ORDER BY v DESC LIMIT 1"), "$(m-1)" },
    { SELECT("* FROM B WHERE __key__ HAS ANCESTOR KEY(P, 1)"), "7" },
    { SELECT("* WHERE __key__ HAS ANCESTOR KEY(P, $(m/10))"), "$(m) .. $(m+9) (10)" },
    { TOTAL("COUNT(*) FROM A WHERE __key__ HAS ANCESTOR KEY(P, $(m/10))"), "10" },
    { WRITE(PUT(KEY(ID("P", "1") ID("A", "1")), NUMBER("v", "1"))), "" },
})

/* Nearly all have the same state. Half have a = 0 and half b = 1, but only two have both. */
#define RARE(id, state) PUT(A(id), NUMBER("a", "0") NUMBER("b", "1") NUMBER("state", state))
#define SKEWED PUT(A("$(i)"), NUMBER("a", "$(i%2)") NUMBER("b", "$(i%2)") NUMBER("state", "5")), \
               RARE("$(m)", "1") RARE("$(z)", "9")

SHAPE(skewed_values, SKEWED, .requests = {
    { WHERE("state = 9 AND a = 0 AND b = 1"), "$(z)" },
    { WHERE("a = 0 AND b = 1 AND state = 1"), "$(m)" },
    { WHERE("a = 0 AND state IN ARRAY(1, 9)"), "$(m) $(z)" },
    { WHERE("a = 1 AND b = 1 AND state = 5 LIMIT 2"), "$(a+1) $(a+3)" },
    { WHERE("state > 5"), "$(z)" },
    { WHERE("state != 5"), "$(m) $(z)" },
    { WHERE("state != 5 ORDER BY state DESC"), "$(z) $(m)" },
    { WHERE("state != 5 ORDER BY state DESC, __key__"), "$(z) $(m)" },
    { WHERE("state NOT IN ARRAY(1, 5)"), "$(z)" },
    { SELECT("DISTINCT state FROM A"), "$(m) $(a) $(z)" },
    { TOTAL("COUNT(*) FROM A WHERE state != 5"), "2" },
    { TOTAL("SUM(state) FROM A WHERE state != 5"), "10" },
    /* The rows of the two built-in indexes alternate, so a merge cannot skip any. */
    { WHERE("a = 0 AND b = 1"), "$(m) $(z)", LINEAR },
})

SHAPE(skewed_values_with_their_index, SKEWED, INDEX("A", UP("a") UP("b")), .requests = {
    { WHERE("a = 0 AND b > 0"), "$(m) $(z)" },
    { WHERE("a = 0 AND b != 0"), "$(m) $(z)" },
    { WHERE("a = 0 AND b = 1"), "$(m) $(z)" },
    { WHERE("b = 1 AND a = 0 ORDER BY __key__ DESC"), "$(z) $(m)" },
    { WHERE("a = 0 AND b = 1 AND state = 5"), "" },
    { WHERE("a = 0 AND b IN ARRAY(1, 2)"), "$(m) $(z)" },
    { TOTAL("COUNT(*) FROM A WHERE a = 0 AND b = 1"), "2" },
})

/* A fortieth has each `shop`, and `block` has a value for each fifty. Scans would need a request
 * for each match of the sparse filter, for each distinct value, or for each 300 rejected rows. */
SHAPE(sparse_matches, PUT(A("$(i)"), NUMBER("shop", "$(i%40)") NUMBER("half", "$(i%2)")
                                     NUMBER("all", "1") NUMBER("block", "$(i/50)")
                                     NUMBER("v", "$(i)")),
      .indexes = INDEX("A", UP("shop") UP("v")) INDEX("A", UP("half") UP("v"))
                 INDEX("A", UP("v") UP("shop")), .requests = {
    { WHERE("shop = 0 AND half = 0 AND all = 1"), "$(a) .. $(z-39) ($(n/40))", PAGED },
    { WHERE("shop = 0 AND half = 0 LIMIT 3"), "$(a) $(a+40) $(a+80)" },
    { WHERE("shop = 0 AND half = 0 ORDER BY v DESC"), "$(z-39) .. $(a) ($(n/40))", PAGED },
    { WHERE("shop IN ARRAY(0, 1, 2) AND half = 1"), "$(a+1) .. $(z-38) ($(n/40))", PAGED },
    { TOTAL("COUNT(*) FROM A WHERE shop = 0 AND half = 0"), "$(n/40)", PAGED },
    { SELECT("DISTINCT block FROM A"), "$(a) .. $(z-49) ($(n/50))", PAGED },
    { SELECT("DISTINCT block FROM A ORDER BY block DESC"), "$(z) .. $(a+49) ($(n/50))", PAGED },
    { WHERE("v > 0 AND shop > 39 ORDER BY v, shop LIMIT 2"), "", PAGED },
})

/* The first search scans the codes. Later ones read only the nearest entities. */
SHAPE(vector_index, ORDERS, .indexes = INDEX("A", UP("odd") FLAT_VECTOR("vector")), .requests = {
    { NEAREST("A", "odd", "1", "$(m)"), "$(m-1) $(m+1) $(m-3)", PAGED },
    { NEAREST("A", "odd", "1", "$(a)"), "$(a+1) $(a+3) $(a+5)" },
    { WRITE(PUT(A("7"), NUMBER("odd", "1") HAS("vector", VECTOR("$(z+1)")))), "" },
    { NEAREST("A", "odd", "1", "$(z+1)"), "7 $(z) $(z-2)" },
})

/* All have the tag 1, and neighbours share another. */
SHAPE(arrays, PUT(A("$(i)"), HAS("tags", ARRAY(INTEGER("1") INTEGER("$(i)") INTEGER("$(i+1)")))
                             NUMBER("v", "$(i)")),
      .indexes = INDEX("A", UP("tags") DOWN("v")), .requests = {
    { WHERE("tags = $(m)"), "$(m-1) $(m)" },
    { WHERE("tags = 1 AND tags = $(m)"), "$(m-1) $(m)" },
    { WHERE("tags IN ARRAY($(m), $(m+1))"), "$(m-1) $(m) $(m+1)" },
    { WHERE("tags >= $(m) LIMIT 3"), "$(m-1) $(m) $(m+1)" },
    { WHERE("tags >= $(m) LIMIT 2 OFFSET @cursor"), "$(m+2) $(m+3)" },
    { WHERE("tags != 1 LIMIT 2"), "$(a) $(a+1)" },
    { WHERE("tags = 1 ORDER BY v DESC LIMIT 2"), "$(z) $(z-1)" },
    { WHERE("tags = 1 AND tags = $(m) ORDER BY v DESC"), "$(m) $(m-1)" },
    { ORDER("tags DESC LIMIT 2"), "$(z) $(z-1)" },
    { ORDER("tags"), "$(a) .. $(z) ($(n))", LINEAR },
    { SELECT("DISTINCT tags FROM A LIMIT 4"), "$(a) $(a) $(a) $(a+1)" },
    { TOTAL("COUNT(*) FROM A WHERE tags >= $(z)"), "2" },
    /* With several ranges, often only the entity tells which of its rows is the first. */
    { WHERE("tags != 1"), "$(a) .. $(z) ($(n))", LINEAR },
    { WHERE("tags < $(m) OR tags > $(m)"), "$(a) .. $(z) ($(n))", LINEAR },
})

SHAPE(entity_values,
      PUT(A("$(i)"), HAS("outer", INNER(KEY(ID("B", "$(i/2)")), NUMBER("v", "$(i)")))),
      .requests = {
    { WHERE("outer.v = $(m)"), "$(m)" },
    /* The first such query of a database waits for the backfill. */
    { WHERE("outer.__key__ = KEY(B, 1)"), "", LINEAR },
    { WHERE("outer.__key__ = KEY(B, $(m/2))"), "$(m) $(m+1)" },
    { ORDER("outer.__key__ DESC LIMIT 2"), "$(z) $(z-1)" },
})

#define NAME_SPACES(rest) SELECT("__key__ FROM __namespace__ " rest)
#define TENANT(round) "KEY(__namespace__, 't" round "')"

SHAPE(many_namespaces, PUT(KEY_IN("t$(i)", ID("A", "$(i)")), NUMBER("a", "1") NUMBER("b", "1")),
      .indexes = INDEX("A", UP("a") UP("b")), .statistics = true, .requests = {
    { GET(KEY_IN("t$(m)", ID("A", "$(m)"))), "$(m)" },
    { SELECT("* FROM A"), "" },
    { SELECT("*"), "$(m)", .name_space = "t$(m)" },
    { WHERE("a = 1 ORDER BY b"), "$(m)", .name_space = "t$(m)" },
    { TOTAL("COUNT(*) FROM A"), "1", .name_space = "t$(m)" },
    { SELECT("* FROM __kind__"), "A", .name_space = "t$(m)" },
    { SELECT("* FROM __property__"), "a b", .name_space = "t$(m)" },
    { SELECT("* FROM __Stat_Ns_Kind__"), "A", .name_space = "t$(z)" },
    { TOTAL("SUM(`count`) FROM __Stat_Kind__"), "$(n)" },
    { NAME_SPACES("LIMIT 2"), "t$(a) t$(a+1)" },
    { NAME_SPACES("WHERE __key__ < " TENANT("$(a+2)")), "t$(a) t$(a+1)" },
    { NAME_SPACES("WHERE __key__ = " TENANT("$(m)")), "t$(m)" },
    { NAME_SPACES("WHERE __key__ > " TENANT("$(m)") " LIMIT 2"), "t$(m+1) t$(m+2)" },
    { NAME_SPACES("LIMIT 2 OFFSET @cursor"), "t$(m+3) t$(m+4)" },
    { NAME_SPACES(""), "t$(a) .. t$(z) ($(n))", LINEAR },
    { WRITE(PUT(KEY_IN("new", ID("A", "1")), "")), "" },
})

#define KINDS(rest) SELECT("__key__ FROM __kind__ " rest)
#define PROPERTIES(rest) SELECT("* FROM __property__ " rest)
#define KIND(round) "KEY(__kind__, 'K" round "')"

/* The statistics lie between the kinds in upper case and the one in lower case. */
SHAPE(many_kinds,
      PUT(KEY(ID("K$(i)", "$(i)")), NUMBER("p$(i)", "1")), PUT(KEY(ID("last", "7")), ""),
      .statistics = true, .requests = {
    { SELECT("* FROM K$(m)"), "$(m)" },
    { SELECT("* LIMIT 2"), "$(a) $(a+1)" },
    { SELECT("* WHERE __key__ >= KEY(K$(z), 1)"), "$(z) 7" },
    { TOTAL("COUNT(*) WHERE __key__ >= KEY(K$(z), 1)"), "2" },
    { SELECT("* FROM __Stat_Kind__ WHERE kind_name = 'K$(z)'"), "K$(z)" },
    { NAME_SPACES(""), "1" },
    { KINDS("LIMIT 2"), "K$(a) K$(a+1)" },
    { KINDS("WHERE __key__ >= " KIND("$(m)") " AND __key__ < " KIND("$(m+2)")), "K$(m) K$(m+1)" },
    { KINDS("WHERE __key__ >= " KIND("$(z)")), "K$(z) last" },
    { KINDS(""), "K$(a) .. last ($(n+1))", LINEAR },
    { PROPERTIES("WHERE __key__ HAS ANCESTOR " KIND("$(m)")), "p$(m)" },
    { PROPERTIES("WHERE __key__ > " KIND("$(m)") " LIMIT 2"), "p$(m) p$(m+1)" },
    { PROPERTIES(""), "p$(a) .. p$(z) ($(n))", LINEAR },
})

SHAPE(metadata_of_a_large_kind,
      ORDERS, PUT(KEY(ID("B", "1")), "") PUT(KEY_IN("t", ID("A", "1")), ""),
      .requests = {
    { NAME_SPACES(""), "1 t" },
    { KINDS(""), "A B" },
    { PROPERTIES(""), "odd ten v" },
})
