#include "redis/command/acl/absent.h"

#include "redis/command/acl/user.h"

static const char names[] =
    "@array @cms @cuckoo @tdigest @timeseries @topk "
    "arcount ardel ardelrange arget argetrange argrep arinfo arinsert "
    "arlastitems arlen armget armset arnext arop arring arscan arseek arset "
    "cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations "
    "cluster|migrateslots cluster|migration cluster|syncslots failover "
    "pfdebug pfselftest restore-asking trimslots vadd vcard vdim "
    "vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr "
    "vsim ";

/* The modules that come with Redis 8. Any command of theirs is accepted. */
static const char module_prefixes[] =
    "bf. cf. cms. ft. json. tdigest. topk. ts.";

static bool
is_listed(const char *list, struct bytes name)
{
    struct bytes rest = bytes_str(list), word;

    while (ascii_next_word(&rest, &word))
        if (bytes_equal(word, name)) return true;
    return false;
}

/* Other characters could change how the description is split into rules. */
static bool
is_plain_word(struct bytes word)
{
    size_t i;

    for (i = 0; i < word.size; i++) {
        if ((word.data[i] < 'a' || word.data[i] > 'z') && word.data[i] != '_')
            return false;
    }
    return word.size > 0;
}

bool
absent_has(struct bytes name)
{
    const char *dot = memchr(name.data, '.', name.size);
    size_t prefix_size;

    if (dot == NULL) return is_listed(names, name);
    prefix_size = (size_t)(dot - name.data) + 1;
    return is_listed(module_prefixes, bytes_of(name.data, prefix_size)) &&
           is_plain_word(user_skip(name, prefix_size));
}
