#include "redis/command/server/save_rules.h"

#include "base/memory.h"
#include "base/number.h"

#include <string.h>

enum { RETRY_MS = 5000 }; /* after a failure, as in Redis */

bool
save_rules_exist(const struct settings *settings)
{
    return !settings_text_is(settings, SETTING_SAVE, BYTES_LIT(""));
}

bool
save_rules_imply_log(const struct settings *settings)
{
    return save_rules_exist(settings) &&
           (settings_is_set(settings, SETTING_SAVE) ||
            !settings_is_set(settings, SETTING_APPENDONLY));
}

const char *
save_rules_way_out(const struct settings *settings)
{
    if (!save_rules_exist(settings) ||
        settings_int(settings, SETTING_DISK_MAX_BYTES) > 0 ||
        (settings_int(settings, SETTING_APPENDONLY) != 0 &&
         !settings_is_computed(settings, SETTING_APPENDONLY)))
        return "";
    return " To keep the keys only in memory, set save \"\".";
}

bool
save_rules_can_apply(const struct cmd_shared *shared)
{
    return atomic_load(&shared->log_facts.is_reloaded) &&
           settings_int(shared->settings, SETTING_APPENDONLY) == 0;
}

bool
save_rules_apply(const struct cmd_shared *shared)
{
    return save_rules_can_apply(shared) && save_rules_exist(shared->settings);
}

bool
save_rules_have_failed(const struct cmd_shared *shared)
{
    return atomic_load(&shared->log_facts.save_failed) &&
           save_rules_apply(shared);
}

static bool
take_number(const char **text, int64_t *number)
{
    size_t size = strcspn(*text, " ");
    struct bytes word = bytes_of(*text, size);

    *text += size + ((*text)[size] == ' ');
    return number_parse_int(word, number);
}

/* Return the fewest changes that a rule needs after so many seconds. */
static int64_t
changes_needed(const struct settings *settings, int64_t elapsed_s)
{
    char *rules = settings_text(settings, SETTING_SAVE);
    const char *next = rules;
    int64_t fewest = INT64_MAX, seconds, changes;

    while (take_number(&next, &seconds) && take_number(&next, &changes)) {
        if (elapsed_s > seconds && changes < fewest) fewest = changes;
    }
    mem_free(rules);
    return fewest;
}

bool
save_rules_are_due(const struct cmd_env *env)
{
    const struct cmd_shared *shared = env->shared;
    const struct log_facts *facts = &shared->log_facts;
    int64_t needed;

    if (!save_rules_apply(shared)) return false;
    /* Writes may be refused, so a retry cannot wait for more changes. */
    if (atomic_load(&facts->save_failed)) {
        return env->now_ms >= atomic_load(&facts->save_began_ms) +
                                  atomic_load(&facts->save_took_ms) + RETRY_MS;
    }
    if (atomic_load(&facts->was_flushed)) return true;
    needed =
        changes_needed(shared->settings,
                       env->wall_ms / 1000 - atomic_load(&shared->last_save_s));
    return needed != INT64_MAX &&
           store_changes(shared->store) - atomic_load(&facts->saved_changes) >=
               (uint64_t)needed;
}
