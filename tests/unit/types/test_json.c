/*
 * Parsing, printing and paths. In the texts, ` stands for a double quote.
 */
#include "storage/types/json/jsonpath.h"
#include "storage/types/json/parse.h"
#include "storage/types/json/print.h"
#include "support/case.h"

struct example {
    const char *input, *expected;
};

static struct bytes
requote(const char *text, struct buf *room)
{
    buf_must_add(room, text, strlen(text) + 1);
    for (char *at = room->data; (at = strchr(at, '`')) != NULL;)
        *at = '"';
    return bytes_of(room->data, room->used - 1);
}

static void
print_matches(const struct collection *doc, struct bytes text, struct buf *out)
{
    struct doc_printer printer = {.out = out, .bytes_max = SIZE_MAX};
    int64_t steps = jsonpath_steps(doc);
    struct buf matches = {0};
    struct jsonpath path;
    const char *error = jsonpath_parse(&path, text, doc->pool);

    if (error != NULL) {
        buf_must_printf(out, "%zu: %s", path.error_at, error);
    } else if (!jsonpath_select(&path, doc, &steps, &matches)) {
        buf_must_printf(out, "gave up");
        matches.used = 0;
    }
    for (size_t i = 0; i < matches.used / sizeof(struct jsonpath_match); i++) {
        struct doc_node node =
            doc_at(doc, ((struct jsonpath_match *)matches.data)[i].rank);

        if (i > 0) buf_must_add(out, " ", 1);
        doc_print(&printer, &node.value);
    }
    jsonpath_deinit(&path);
    buf_deinit(&matches);
}

static void
check(const char *json, const char *path, const char *expected)
{
    struct doc_parser parser = {.memory_max = UINT64_MAX};
    struct buf rooms[3] = {{0}}, out = {0};
    struct collection doc;
    struct pool pool;

    pool_init(&pool, NULL);
    layout_init(&doc, &pool, TYPE_JSON);
    if (doc_parse(&parser, requote(json, &rooms[0]), &doc) == DOC_PARSED) {
        print_matches(&doc, requote(path, &rooms[1]), &out);
    } else {
        buf_must_printf(&out, "invalid");
    }
    cr_expect(bytes_equal(buf_bytes(&out), requote(expected, &rooms[2])),
              "%s of %s gives %.*s", path, json, (int)out.used, out.data);
    layout_deinit(&doc);
    pool_deinit(&pool);
    buf_deinit(&out);
    for (size_t i = 0; i < ARRAY_LEN(rooms); i++)
        buf_deinit(&rooms[i]);
}

static void
check_paths(const char *json, const struct example *examples)
{
    for (; examples->input != NULL; examples++)
        check(json, examples->input, examples->expected);
}

CASE(json, values_keep_their_order_kind_and_precision)
{
    static const struct example examples[] = {
        {" { `z` : 1 , `a` : [ ] , `m` : { } } ", "{`z`:1,`a`:[],`m`:{}}"},
        {"{`a`:1,`b`:2,`a`:3}", "{`a`:3,`b`:2}"},
        {"[1.0,0.1,-0.0,1E2,1e300,5e-324]",
         "[1.0,0.1,-0.0,100.0,1e+300,5e-324]"},
        {"[9223372036854775807,-9223372036854775808,1000000000000000000]",
         NULL},
        {"[999999999999999999,18446744073709551615,`18446744073709551616`]",
         NULL},
        {"18446744073709551616", "18446744073709552000.0"},
        {"1234567890123456789012.5e-21", "1.2345678901234567"},
        {"`\\u0000\\u001f\\t\\\\\\`[1,`", NULL},
        {"`\\u00e9\\/\\ud83d\\ude00`", "`\xc3\xa9/\xf0\x9f\x98\x80`"},
    };

    for (size_t i = 0; i < ARRAY_LEN(examples); i++) {
        const struct example *one = &examples[i];

        check(one->input, "$", one->expected ? one->expected : one->input);
    }
}

CASE(json, malformed_text_is_refused)
{
    static const char *const texts[] = {"",
                                        " ",
                                        "{",
                                        "[1,]",
                                        "{`a`}",
                                        "{a:1}",
                                        "'a'",
                                        "1 2",
                                        "NaN",
                                        "1e999",
                                        "`\\ud83d`",
                                        "`\xff`",
                                        "`\n`",
                                        "01",
                                        "0000000000000000000001",
                                        "tru",
                                        "[1]]",
                                        "--1234567890123456789",
                                        "1.1234567890123456789.",
                                        "[1 1234567890123456789]",
                                        "e1234567890123456789"};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        check(texts[i], "$", "invalid");
}

CASE(json, paths_select_names_indexes_and_slices)
{
    check_paths(
        "{`a`:[0,1,2,3,4],`b`:{`a`:5,`x y`:6,`'`:7,`\xc3\xa9`:8},`$ref`:9}",
        (const struct example[]){{"$.b.a", "5"},
                                 {"b.a", "5"},
                                 {".b['x y']", "6"},
                                 {"[`b`].['\\'', `\\u00e9`]", "7 8"},
                                 {"$ref", "9"},
                                 {"$.b.*", "5 6 7 8"},
                                 {"..a", "[0,1,2,3,4] 5"},
                                 {"$..[1]", "1"},
                                 {"$.a[-1, 0,0, 5,-6]", "4 0 0"},
                                 {"$.a[1:3]", "1 2"},
                                 {"$.a[-2:]", "3 4"},
                                 {"$.a[:-3]", "0 1"},
                                 {"$.a[::2]", "0 2 4"},
                                 {"$.a[3:0:-2]", "3 1"},
                                 {"$.a[::-1]", "4 3 2 1 0"},
                                 {"$.a[-99:99:9223372036854775807]", "0"},
                                 {"$.a[::0]", ""},
                                 {"$.a.b", ""},
                                 {"$.b[0]", ""},
                                 {NULL, NULL}});
}

CASE(json, filters_compare_and_combine)
{
    check_paths(
        "{`max`:2,`re`:`^b`,`l`:[{`i`:1,`s`:`Apple`,`t`:[1]},"
        "{`i`:2,`s`:`berry`,`f`:false},{`i`:3,`p`:2.0,`n`:null}]}",
        (const struct example[]){{"$.l[?(@.i>1)].i", "2 3"},
                                 {"$.l[?@.i <= $.max].i", "1 2"},
                                 {"$.l[?(@.p==2)].i", "3"},
                                 {"$.l[?(@.s!='berry')].i", "1 3"},
                                 {"$.l[?(@.s<`b`)].i", "1"},
                                 {"$.l[?(@.s>1)].i", ""},
                                 {"$.l[?(@.f)].i", "2"},
                                 {"$.l[?(!@.s)].i", "3"},
                                 {"$.l[?(@.n==null || @.f==false)].i", "2 3"},
                                 {"$.l[?(@.i==1 || @.i==2 && @.n)].i", "1"},
                                 {"$.l[?((@.i==1 || @.i==2) && @.f)].i", "2"},
                                 {"$.l[?(@.t==[1])].i", "1"},
                                 {"$.l[?(@.t[?(@>=1)])].i", "1"},
                                 {"$.l[?(@.s=~`(?i)^a\\w+$`)].i", "1"},
                                 {"$.l[?(@.s=~$.re)].i", "2"},
                                 {"$.l[?(@.s=~'(')].i", ""},
                                 {"$[?(@==2)]", "2"},
                                 {NULL, NULL}});
}

CASE(json, bad_and_costly_paths_fail)
{
    check_paths(
        "[[[[[[[[[[[[`aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!`]]]]]]]]]]]]",
        (const struct example[]){
            {"", "0: it is empty"},
            {"$..", "3: expected a name"},
            {"$.a b", "3: expected '.' or '['"},
            {"$[", "2: expected a selector"},
            {"$[1", "3: expected ']'"},
            {"$['a\\", "3: unterminated string"},
            {"$[99999999999999999999]", "22: invalid index"},
            {"$[?(@==x)]", "8: invalid value"},
            {"$[?(@]", "5: expected ')'"},
            {"$[?((((((((((((((((@))))))))))))))))]",
             "19: its filters are nested too deeply"},
            {"$..[*,*,*,*]..[*,*,*,*]..[*,*,*,*]..[*,*,*,*]..[*,*,*,*]",
             "gave up"},
            {"$..[?(@=~'^(a+)+$')]", "gave up"},
            {NULL, NULL}});
}
