#include "redis/command/data/scan.h"

#include "base/glob.h"
#include "base/number.h"
#include "redis/command/data/elements.h"
#include "redis/command/families.h"

#include <stdckdint.h>
#include <stdio.h>

/* Redis uses strtoul(): a sign is allowed, empty text is 0, and the text ends
 * at the first zero byte. */
bool
scan_read_cursor(struct bytes text, uint64_t *cursor)
{
    size_t size = text.size > 0 ? strnlen(text.data, text.size) : 0, at = 0;
    bool is_negative = false;

    *cursor = 0;
    if (size == 0) return true;
    if (text.data[0] == '-' || text.data[0] == '+') {
        is_negative = text.data[0] == '-';
        if (++at == size) return false;
    }
    for (; at < size; at++) {
        uint64_t digit = (uint64_t)(unsigned char)text.data[at] - '0';

        if (digit > 9) return false;
        if (ckd_mul(cursor, *cursor, 10)) return false;
        if (ckd_add(cursor, *cursor, digit)) return false;
    }
    if (is_negative) *cursor = 0 - *cursor;
    return true;
}

bool
scan_parse_cursor(struct cmd_call *call, uint32_t at, uint64_t *cursor)
{
    return scan_read_cursor(call->args[at], cursor) ||
           arguments_fail(call, "ERR invalid cursor");
}

static void run_hscan(struct cmd_call *call);
static void run_zscan(struct cmd_call *call);

bool
scan_parse_options(struct cmd_call *call, uint32_t at,
                   struct scan_options *options)
{
    bool takes_type = at == 2;
    /* CLUSTERSCAN, and the parts of it that other nodes run */
    bool takes_slot = takes_type && strcmp(call->spec->name, "scan") != 0;

    *options = (struct scan_options){.count = 10};
    for (; at < call->arg_count; at++) {
        bool has_value = at + 1 < call->arg_count;

        if (has_value && cmd_arg_is(call, at, "count")) {
            if (!cmd_int_arg(call, ++at, &options->count)) return false;
            if (options->count < 1) return arguments_syntax_error(call);
        } else if (has_value && cmd_arg_is(call, at, "match")) {
            options->pattern = call->args[++at];
            options->has_pattern =
                !bytes_equal(options->pattern, BYTES_LIT("*"));
        } else if (has_value && takes_type && cmd_arg_is(call, at, "type")) {
            options->type = call->args[++at];
            options->has_type = true;
        } else if (has_value && takes_slot && cmd_arg_is(call, at, "slot")) {
            options->has_slot = true;
            if (!arguments_int_between(call, ++at, 0, SLOT_COUNT - 1,
                                       "ERR Invalid or out of range slot",
                                       &options->slot))
                return false;
        } else if ((call->spec->run == run_hscan &&
                    cmd_arg_is(call, at, "novalues")) ||
                   (call->spec->run == run_zscan &&
                    cmd_arg_is(call, at, "noscores"))) {
            options->omits_values = true;
        } else {
            return arguments_syntax_error(call);
        }
    }
    return true;
}

bool
scan_matches(const struct scan_options *options, struct bytes name)
{
    return !options->has_pattern || glob_match(options->pattern, name, false);
}

/* Some names, such as ReJSON-RL, have capitals. */
static bool
names_type(struct bytes word, enum value_type type)
{
    const char *name = value_type_name(type);
    char lower[16] = {0};
    size_t i;

    /* This leaves '-' as it is. */
    for (i = 0; name[i] != '\0' && i < sizeof(lower) - 1; i++)
        lower[i] = (char)(name[i] | 0x20);
    return bytes_is_nocase(word, lower);
}

bool
scan_matches_key(const struct scan_options *options,
                 const struct object *object)
{
    return (!options->has_type ||
            names_type(options->type, object_type(object))) &&
           (!options->has_slot ||
            slot_of(object_key(object)) == options->slot) &&
           scan_matches(options, object_key(object));
}

void
scan_finish_reply(struct reply *reply, size_t place, uint64_t cursor,
                  int64_t count)
{
    char digits[24], header[80];
    int size =
        snprintf(digits, sizeof(digits), "%llu", (unsigned long long)cursor);

    (void)snprintf(header, sizeof(header), "*2\r\n$%d\r\n%s\r\n*%lld\r\n", size,
                   digits, (long long)count);
    reply_insert(reply, place, bytes_str(header));
}

/* ---- collections ---- */

struct page {
    struct reply *reply;
    struct scan_options options;
    enum value_type type;
    int64_t count;
};

static bool
add_to_page(void *context, const struct element *element)
{
    struct page *page = context;

    if (!scan_matches(&page->options, element->name)) return true;
    reply_bulk(page->reply, element->name);
    page->count++;
    if (page->type == TYPE_SET || page->options.omits_values) return true;
    if (page->type == TYPE_HASH) {
        reply_bulk(page->reply, element->value);
    } else { /* a bulk string even in RESP3 */
        char score[64];

        reply_bulk(page->reply, bytes_of(score, number_format_double(
                                                    score, element->score)));
    }
    page->count++;
    return true;
}

static void
scan_collection(struct cmd_call *call, enum value_type type)
{
    struct page page = {.reply = call->reply, .type = type};
    size_t place = reply_defer(call->reply);
    const struct collection *collection;
    uint64_t cursor;

    if (!scan_parse_cursor(call, 2, &cursor)) return;
    collection = cmd_open_read(call, &call->key, type);
    if (collection == NULL) return;
    /* Redis ignores the options if the key is missing. */
    if (collection_count(collection) > 0 &&
        !scan_parse_options(call, 3, &page.options)) {
        return;
    }
    if (elements_are_few(collection)) {
        elements_walk_all(collection, add_to_page, &page);
        cursor = 0;
    } else {
        cursor =
            collection_scan(collection, cursor, (uint64_t)page.options.count,
                            add_to_page, &page);
    }
    scan_finish_reply(call->reply, place, cursor, page.count);
}

static void
run_hscan(struct cmd_call *call)
{
    scan_collection(call, TYPE_HASH);
}

static void
run_sscan(struct cmd_call *call)
{
    scan_collection(call, TYPE_SET);
}

static void
run_zscan(struct cmd_call *call)
{
    scan_collection(call, TYPE_ZSET);
}

/* clang-format off */
const struct cmd_spec cmd_scan_table[] = {
    {.name = "hscan", .group = "hash",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hscan, .acl = "read hash slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "2.8.0",
     .complexity = "O(count) per call",
     .summary = "Iterates over fields and their values.",
     .syntax = "key cursor [MATCH pattern] [COUNT count] [NOVALUES]"},
    {.name = "sscan", .group = "set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_sscan, .acl = "read set slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "2.8.0",
     .complexity = "O(count) per call",
     .summary = "Iterates over members.",
     .syntax = "key cursor [MATCH pattern] [COUNT count]"},
    {.name = "zscan", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zscan, .acl = "read sortedset slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "2.8.0",
     .complexity = "O(count) per call",
     .summary = "Iterates over members and their scores.",
     .syntax = "key cursor [MATCH pattern] [COUNT count] [NOSCORES]"},
    {.name = NULL},
};
/* clang-format on */
