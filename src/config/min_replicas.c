#include "config/min_replicas.h"

#include "base/memory.h"
#include "config/derived.h"
#include "config/inside.h"

struct copies {
    int64_t total, most; /* in all data centres, and in one */
};

/* Each word of `replicas` ends with a count of one digit. `auto` counts as 3.
 */
static struct copies
count_copies(const struct settings *settings)
{
    char *text = settings_text(settings, SETTING_REPLICAS);
    bool is_auto = bytes_is_nocase(bytes_str(text), "auto");
    struct copies copies = {0};

    for (const char *at = is_auto ? "3" : text; *at != '\0'; at++) {
        if (at[1] != ' ' && at[1] != '\0') continue;
        copies.total += *at - '0';
        if (*at - '0' > copies.most) copies.most = *at - '0';
    }
    mem_free(text);
    return copies;
}

const char *
min_replicas_check_quorum(const struct settings *settings, int64_t quorum)
{
    int64_t wanted = settings_int(settings, SETTING_MIN_REPLICAS_TO_WRITE);

    if (wanted == 0 ||
        (wanted < quorum && wanted < count_copies(settings).total))
        return NULL;
    return "min-replicas-to-write must be less than write-quorum and replicas, "
           "which count the primary too";
}

/* Before the node is in its ring, a default quorum is not derived yet. */
const char *
min_replicas_check(const struct settings *settings)
{
    int64_t quorum = settings_int(settings, SETTING_WRITE_QUORUM);
    int64_t majority = count_copies(settings).most / 2 + 1;

    if (settings_is_derived(settings, SETTING_WRITE_QUORUM) &&
        !settings_is_computed(settings, SETTING_WRITE_QUORUM) &&
        majority > quorum)
        quorum = majority;
    return min_replicas_check_quorum(settings, quorum);
}
