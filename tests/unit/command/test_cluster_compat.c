#include "play.h"
#include "redis/command/server/cluster/cluster_compat.h"

#include <stdio.h>

static void
expect_alias(const char *text, const char *alias)
{
    char host[MEMBER_ADDRESS_MAX + 1];

    (void)snprintf(host, sizeof(host), "%s", text);
    cr_expect(cluster_compat_alias(host) == (alias != NULL), "%s", text);
    cr_expect(strcmp(host, alias != NULL ? alias : text) == 0, "%s", host);
}

CASE(cluster_compat, an_alias_is_another_spelling_of_the_host)
{
    char digits[MEMBER_ADDRESS_MAX + 1] = "";

    expect_alias("10.0.0.1", "::ffff:10.0.0.1");
    expect_alias("cache1.example", "Cache1.example");
    expect_alias("1-A", "1-a");
    expect_alias("2001:db8::1", "2001:Db8::1");
    expect_alias("::1", NULL);
    expect_alias("::1%eth0", NULL);
    expect_alias("", NULL);
    memset(digits, '1', MEMBER_ADDRESS_MAX);
    expect_alias(digits, NULL);
}
