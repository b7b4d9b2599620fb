#include "redis/command/key_specs.h"

#define READ "RO access"
#define REPLACE "OW update"
#define TAKE "RW access delete"

/* clang-format off */
static const struct {
    const char *names; /* each between spaces */
    struct key_spec specs[KEY_SPECS_MAX];
} listed[] = {
    {" bitfield ",
     {{"RW access update variable_flags", .first = 1,
       .notes = "Reads, writes, or both, as its operations say"}}},
    {" bitop ", {{REPLACE, .first = 2}, {READ, .first = 3, .last = -1}}},
    {" blmove brpoplpush lmove rpoplpush smove ",
     {{TAKE, .first = 1}, {"RW insert", .first = 2}}},
    {" blmpop bzmpop ", {{TAKE, .first = 2, .search = KEYS_COUNTED}}},
    {" copy ", {{READ, .first = 1}, {REPLACE, .first = 2}}},
    {" eval evalsha fcall ",
     {{"RW access update", .first = 2, .search = KEYS_COUNTED}}},
    {" eval_ro evalsha_ro fcall_ro ",
     {{READ, .first = 2, .search = KEYS_COUNTED}}},
    {" georadius ",
     {{READ, .first = 1},
      {REPLACE, .first = 6, .keyword = "STORE"},
      {REPLACE, .first = 6, .keyword = "STOREDIST"}}},
    {" georadiusbymember ",
     {{READ, .first = 1},
      {REPLACE, .first = 5, .keyword = "STORE"},
      {REPLACE, .first = 5, .keyword = "STOREDIST"}}},
    {" geosearchstore zrangestore ",
     {{REPLACE, .first = 1}, {READ, .first = 2}}},
    {" getex hgetex ",
     {{"RW access update", .first = 1,
       .notes = "A write, since the expiry may change"}}},
    {" lmpop zmpop ", {{TAKE, .first = 1, .search = KEYS_COUNTED}}},
    {" migrate ",
     {{TAKE, .first = 3},
      {TAKE " incomplete", .first = -2, .last = -1, .keyword = "KEYS"}}},
    {" msetex ", {{REPLACE, .first = 1, .search = KEYS_COUNTED, .step = 2}}},
    {" pfmerge ",
     {{"RW access insert", .first = 1}, {READ, .first = 2, .last = -1}}},
    {" rename ", {{TAKE, .first = 1}, {REPLACE, .first = 2}}},
    {" renamenx ", {{TAKE, .first = 1}, {"OW insert", .first = 2}}},
    {" sdiffstore sunionstore ",
     {{REPLACE, .first = 1}, {READ, .first = 2, .last = -1}}},
    {" set ",
     {{"RW access update variable_flags", .first = 1,
       .notes = "Reads too with GET or a test of the value"}}},
    {" sintercard zdiff zinter zintercard zunion ",
     {{READ, .first = 1, .search = KEYS_COUNTED}}},
    {" sinterstore ",
     {{"RW update", .first = 1}, {READ, .first = 2, .last = -1}}},
    {" sort ",
     {{READ, .first = 1},
      {READ, .first = 2, .search = KEYS_UNKNOWN,
       .notes = "BY and GET read keys that depend on the data"},
      {REPLACE, .first = 2, .search = KEYS_UNKNOWN,
       .notes = "The key after STORE"}}},
    {" sort_ro ",
     {{READ, .first = 1},
      {READ, .first = 2, .search = KEYS_UNKNOWN,
       .notes = "BY and GET read keys that depend on the data"}}},
    {" xread ",
     {{READ, .first = 1, .last = -1, .limit = 2, .keyword = "STREAMS"}}},
    {" xreadgroup ",
     {{READ, .first = 4, .last = -1, .limit = 2, .keyword = "STREAMS"}}},
    {" zdiffstore zinterstore zunionstore ",
     {{REPLACE, .first = 1}, {READ, .first = 2, .search = KEYS_COUNTED}}},
};
/* clang-format on */

static bool
has_name(const char *names, const char *name)
{
    const char *at = names;

    while ((at = strstr(at + 1, name)) != NULL) {
        if (at[-1] == ' ' && at[strlen(name)] == ' ') return true;
    }
    return false;
}

uint32_t
key_specs(const struct cmd_spec *spec, struct key_spec out[KEY_SPECS_MAX])
{
    uint32_t count = 0;
    size_t i;

    for (i = 0; i < ARRAY_LEN(listed); i++) {
        if (!has_name(listed[i].names, spec->name)) continue;
        memcpy(out, listed[i].specs, sizeof(listed[i].specs));
        while (count < KEY_SPECS_MAX && out[count].flags != NULL)
            count++;
        return count;
    }
    if (spec->key_first <= 0) return 0;
    out[0] = (struct key_spec){
        .first = spec->key_first,
        .last = spec->key_last < 0 ? spec->key_last
                                   : spec->key_last - spec->key_first,
        .step = spec->key_step,
        .flags = spec->key_spec != NULL ? spec->key_spec : "",
    };
    return 1;
}

/* True if one of the arguments from `from` on is this word. */
static bool
has_word(const struct bytes *args, uint32_t arg_count, uint32_t from,
         const char *word)
{
    for (; from < arg_count; from++) {
        if (bytes_is_nocase(args[from], word)) return true;
    }
    return false;
}

const char *
key_spec_flags(const struct cmd_spec *spec, const struct bytes *args,
               uint32_t arg_count, uint32_t at)
{
    struct key_spec specs[KEY_SPECS_MAX];
    uint32_t count = key_specs(spec, specs);

    if (!strcmp(spec->name, "set")) {
        return has_word(args, arg_count, 3, "get") ||
                       has_word(args, arg_count, 3, "ifeq") ||
                       has_word(args, arg_count, 3, "ifne") ||
                       has_word(args, arg_count, 3, "ifdeq") ||
                       has_word(args, arg_count, 3, "ifdne")
                   ? "RW access update"
                   : "OW update";
    }
    if (!strcmp(spec->name, "delex"))
        return arg_count > 2 ? "RW delete" : "RM delete";
    if (!strcmp(spec->name, "bitfield")) {
        return has_word(args, arg_count, 2, "set") ||
                       has_word(args, arg_count, 2, "incrby")
                   ? "RW access update"
                   : "RO access";
    }
    if (count == 0) return spec->key_spec != NULL ? spec->key_spec : "";
    while (count > 1 &&
           (specs[count - 1].first < 0 || (int64_t)at < specs[count - 1].first))
        count--;
    return specs[count - 1].flags;
}
