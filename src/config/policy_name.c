#include "config/policy_name.h"

#include "base/printable.h"
#include "config/table.h"

#include <stdio.h>

const char *
policy_name_of(uint32_t policy)
{
    return table_row(SETTING_MAXMEMORY_POLICY)->choices[policy];
}

int
policy_name_find(struct bytes name)
{
    for (uint32_t i = 0; policy_name_of(i) != NULL; i++) {
        if (bytes_is_nocase(name, policy_name_of(i))) return (int)i;
    }
    return -1;
}

bool
policy_name_warning(struct bytes prefix, char out[POLICY_NAME_WARNING_BYTES])
{
    char name[POLICY_NAME_PREFIX_MAX + 1];

    printable_copy(name, sizeof(name), prefix);
    (void)snprintf(
        out, POLICY_NAME_WARNING_BYTES,
        "The eviction rule '%s' matches only keys with a literal *. A "
        "prefix is not a pattern; end it before the *.",
        name);
    return prefix.size > 0 &&
           memchr(prefix.data, '*',
                  min_u64(prefix.size, POLICY_NAME_PREFIX_MAX)) != NULL;
}
