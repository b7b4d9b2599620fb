/* The feature levels of the command table. */
#include "unit/command/talk.h"

#include <stdlib.h>

#define REFUSED "-" CMD_LEVEL_ERROR "\r\n"

/* Start a node at the floor, on which INCR needs the next level. */
static struct talk *
start_below_the_level(void)
{
    struct talk *talk = talk_new(NULL);
    const struct cmd_spec *row = cmd_find_name(BYTES_LIT("incr"));

    ((struct cmd_spec *)(uintptr_t)row)->level = FEATURE_LEVEL_MAX;
    node_shared(talk->node)->feature_level = FEATURE_LEVEL_FLOOR;
    return talk;
}

CASE(level, a_command_waits_for_its_level)
{
    struct talk *talk = start_below_the_level();

    ANSWERS(talk, "INCR a", REFUSED);
    node_shared(talk->node)->feature_level = FEATURE_LEVEL_MAX;
    ANSWERS(talk, "INCR a", ":1\r\n");
    talk_free(talk);
}

CASE(level, a_transaction_is_discarded_below_the_level)
{
    const char *multi = "MULTI\r\nINCRBY a 5\r\nINCR a\r\nEXEC";
    struct talk *talk = start_below_the_level();

    ANSWER_HAS(talk, multi, "+QUEUED\r\n" REFUSED "-EXECABORT");
    node_shared(talk->node)->feature_level = FEATURE_LEVEL_MAX;
    ANSWER_HAS(talk, multi, "*2\r\n:5\r\n:6\r\n");
    talk_free(talk);
}

CASE(level, a_script_gets_an_error_below_the_level)
{
    const char *eval = "EVAL \"return redis.call('incr', KEYS[1])\" 1 a";
    struct talk *talk = start_below_the_level();

    ANSWER_HAS(talk, eval, "-" CMD_LEVEL_ERROR);
    node_shared(talk->node)->feature_level = FEATURE_LEVEL_MAX;
    ANSWERS(talk, eval, ":1\r\n");
    talk_free(talk);
}

CASE(level, resolve_checks_what_was_seen)
{
    struct talk *talk = talk_new(NULL);

    ANSWERS(talk, "SET k b", "+OK\r\n");
    ANSWER_HAS(talk, "KULA.SIBLINGS k\r\nSET k c\r\nKULA.RESOLVE k d",
               "+OK\r\n-CONFLICT ");
    ANSWER_HAS(talk, "KULA.RESOLVE k d SEEN", "-CONFLICT ");
    ANSWER_HAS(talk, "KULA.RESOLVE k d SEEN x", "-ERR SEEN takes");
    ANSWER_HAS(talk, "KULA.RESOLVE k d x", "-ERR syntax");
    ANSWERS(talk, "KULA.RESOLVE new d SEEN", "+OK\r\n");
    talk_free(talk);
}

CASE(level, rows_without_a_level_are_those_of_the_floor)
{
    static char golden[64 * 1024];
    const char *top = getenv("KULA_TOP_SRCDIR");
    char path[4096], line[128];
    FILE *file;

    (void)snprintf(path, sizeof(path), "%s/tests/golden/commands-floor",
                   top != NULL ? top : ".");
    file = fopen(path, "r");
    cr_assert(file != NULL, "cannot open %s", path);
    cr_assert(fread(golden, 1, sizeof(golden) - 1, file) > 0);
    (void)fclose(file);
    cmd_table_init();
    for (uint32_t i = 0; i < cmd_count(); i++) {
        const struct cmd_spec *row = cmd_at(i);
        char *found;

        if (row->level > FEATURE_LEVEL_FLOOR) continue;
        (void)snprintf(line, sizeof(line), "\n%s %d %d%s%s\n", row->name,
                       row->args_min, row->args_max,
                       row->flags & CMD_WRITE ? " write" : "",
                       row->batching != CMD_BATCHING_NEVER ? " batchable" : "");
        found = strstr(golden, line);
        cr_expect(found != NULL, "the floor has no such row:%s", line);
        if (found != NULL) found[1] = '#';
    }
    for (char *at = strtok(golden, "\n"); at != NULL; at = strtok(NULL, "\n"))
        cr_expect(at[0] == '#', "this row of the floor is missing: %s", at);
}
