#include "config/ring_file.h"
#include "system/server/node_certificate.h"
#include "system/server/ring_loader.h"

#include "support/case.h"

static struct authority *
make(const char *names, const char *seeds, const struct authority *previous)
{
    char why[TLS_WHY_BYTES] = "";
    struct authority *authority = authority_new(
        &(struct authority_plan){"shop", names, seeds, previous}, why);

    cr_assert(authority != NULL, "%s", why);
    return authority;
}

static bool
permits(const struct authority *authority, const char *name)
{
    return authority_permits(authority, bytes_str(name));
}

static struct authority *
load(struct bytes text)
{
    struct settings *settings = settings_new();
    struct buf problems = {0};
    struct authority *authority =
        ring_loader_load(settings, "ring", text, &problems);

    cr_assert((authority == NULL) == (problems.used > 0));
    buf_deinit(&problems);
    settings_free(settings);
    return authority;
}

CASE(authority, signs_its_names_and_the_domains_of_its_seeds)
{
    struct authority *ca = make("cache.shop.test *.web.test 10.0.0.9",
                                "db1.eu.test. db2.test db3 10.0.0.1", NULL);
    static const char *const permitted[] = {
        "localhost",   "cache.shop.test", "a.cache.shop.test", "*.web.test",
        "db9.eu.test", "DB2.test",        "db2.test.",         "db3",
        "192.0.2.1",   "2001:db8::1"};
    static const char *const forbidden[] = {
        "shop.test", "xcache.shop.test", "db9.test", "test", "db4", "*.test"};

    for (size_t i = 0; i < ARRAY_LEN(permitted); i++)
        cr_expect(permits(ca, permitted[i]), "%s", permitted[i]);
    for (size_t i = 0; i < ARRAY_LEN(forbidden); i++)
        cr_expect(!permits(ca, forbidden[i]), "%s", forbidden[i]);
    authority_free(ca);
}

CASE(authority, a_private_top_level_domain_is_a_domain_of_seeds)
{
    struct authority *ca = make("cache.lan", "db1.internal db1.com", NULL);

    cr_expect(permits(ca, "db9.internal"));
    cr_expect(!permits(ca, "db9.com") && !permits(ca, "db9.lan"));
    authority_free(ca);
}

CASE(authority, refuses_what_is_no_name)
{
    static const char *const words[] = {
        "a..b", ".a",         "*",          "*.com",  "a.*.b",
        ".",    "10.0.0.256", "fe80::1%lo", "a:6379", "a,DNS:b"};
    char why[TLS_WHY_BYTES];

    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        const struct authority_plan plan = {"shop", words[i], "", NULL};

        cr_expect(authority_new(&plan, why) == NULL, "%s", words[i]);
    }
}

CASE(authority, the_previous_ca_restricts_until_it_is_dropped)
{
    struct authority *old = make("a.test", "", NULL);
    struct authority *ca = make("a.test b.test", "", old);

    cr_expect(authority_includes(ca, old) && !authority_includes(old, ca));
    cr_expect(permits(ca, "a.test") && !permits(ca, "b.test"));
    authority_drop_previous(ca);
    cr_expect(permits(ca, "b.test") && !authority_includes(ca, old));
    authority_free(ca);
    authority_free(old);
}

static bool
is_same(const struct authority *a, const struct authority *b)
{
    static const char key_line[] = "BEGIN PRIVATE KEY";
    struct buf one = {0}, other = {0};
    const char *key;
    bool is_equal;

    authority_write(a, &one);
    authority_write(b, &other);
    key = memmem(one.data, one.used, key_line, sizeof(key_line) - 1);
    is_equal = key != NULL && one.used == other.used &&
               memcmp(one.data, other.data, (size_t)(key - one.data)) == 0;
    buf_deinit(&one);
    buf_deinit(&other);
    return is_equal && authority_includes(a, b) && authority_includes(b, a);
}

/* A change is harmless in the unused bits before padding, and in the key's
 * version fields, which OpenSSL ignores. The CA must then be the same. */
CASE(authority, a_cut_or_changed_file_is_refused)
{
    enum { STRIDE = 23 };
    struct authority *old = make("", "", NULL), *ca = make("", "", old), *whole;
    struct buf text = {0};
    size_t start;

    buf_must_printf(&text, "ring-name shop\n");
    start = text.used;
    authority_write(ca, &text);
    whole = load(buf_bytes(&text));
    cr_assert(whole != NULL && authority_has_previous(whole));
    for (size_t size = 0; size < text.used - 1; size++)
        cr_assert(load(bytes_of(text.data, size)) == NULL, "%zu", size);
    for (size_t at = start; at < text.used - 1; at += STRIDE) {
        char before = text.data[at];
        struct authority *changed;

        text.data[at] = before == 'A' ? 'B' : 'A';
        changed = load(buf_bytes(&text));
        text.data[at] = before;
        if (changed == NULL) continue;
        cr_assert(is_same(changed, ca), "%zu", at);
        authority_free(changed);
    }
    authority_free(whole);
    authority_free(ca);
    authority_free(old);
    buf_deinit(&text);
}

CASE(authority, a_node_signs_daily_and_retries_hourly)
{
    const int64_t hour = 3600, last = 1000 * hour;

    cr_expect(!node_certificate_is_due(last, false, last + 23 * hour));
    cr_expect(node_certificate_is_due(last, false, last + 24 * hour));
    cr_expect(node_certificate_is_due(last, false, last - 1));
    cr_expect(!node_certificate_is_due(last, true, last + hour - 1));
    cr_expect(node_certificate_is_due(last, true, last + hour));
}
