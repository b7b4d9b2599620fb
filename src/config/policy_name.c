#include "config/policy_name.h"

#include "config/table.h"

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
