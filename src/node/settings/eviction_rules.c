#include "node/settings/eviction_rules.h"

#include "base/memory.h"
#include "base/number.h"
#include "config/policy_name.h"

#include <string.h>

_Static_assert((int)PREFIX_BYTES_MAX == POLICY_PREFIX_BYTES_MAX &&
                   (int)PREFIX_BYTES_MAX == POLICY_NAME_PREFIX_MAX,
               "every valid prefix fits the table");

static void
put(struct policy_rules **rules, bool is_database, struct bytes name,
    struct policy_rule rule)
{
    int64_t db;

    rule.is_set = true;
    if (!is_database) {
        policy_put_prefix(rules, name, rule);
    } else if (number_parse_int(name, &db) && db >= 0 && db < STORE_DBS) {
        policy_put_database(rules, (uint32_t)db, rule);
    }
}

static struct bytes
next_word(const char **text)
{
    struct bytes word = bytes_of(*text, strcspn(*text, " "));

    *text += word.size + (word.data[word.size] == ' ');
    return word;
}

/* config/value.c has validated the pairs. */
static void
put_directive(struct policy_rules **rules, const struct settings *settings,
              enum setting id)
{
    char *text = settings_text(settings, id);

    for (const char *at = text; *at != '\0';) {
        struct bytes name = next_word(&at);
        uint8_t policy = (uint8_t)policy_name_find(next_word(&at));

        put(rules, id == SETTING_DATABASE_POLICY, name,
            (struct policy_rule){.is_from_file = true, .policy = policy});
    }
    mem_free(text);
}

struct policy_rules *
eviction_rules_new(const struct settings *settings)
{
    struct policy_rules *rules = NULL;

    put_directive(&rules, settings, SETTING_PREFIX_POLICY);
    put_directive(&rules, settings, SETTING_DATABASE_POLICY);
    return rules;
}

void
eviction_rules_add(struct policy_rules **rules, const struct prefix_rule *rule)
{
    if (!rule->has_policy) return;
    put(rules, rule->is_database, bytes_of(rule->name, rule->size),
        (struct policy_rule){.policy = rule->policy});
}
