#include "unit/command/talk.h"

#include <stdlib.h>

/* Return a field of the key's row in KULA.HOTKEYS, or -1 without a row. */
static long
field(struct talk *talk, const char *key, const char *name)
{
    const char *at = strstr(talk_ask(talk, "KULA.HOTKEYS 256"), key);

    if (at == NULL) return -1;
    return strtol(strchr(strstr(at, name), ':') + 1, NULL, 10);
}

/* Send 2,000 commands a second. Of every ten, the first three read "often", the
 * fourth writes "seldom", and the others read keys that never recur. */
static void
run_traffic(struct talk *talk, int seconds)
{
    char line[64];
    int i;

    for (i = 0; i < seconds * 2000; i++) {
        (void)snprintf(line, sizeof(line), "GET cold%d", i);
        (void)talk_ask(talk, i % 10 < 3    ? "GET often"
                             : i % 10 == 3 ? "SET seldom 1"
                                           : line);
        if (i % 200 == 199) talk_later(talk, 100);
    }
}

CASE(hot_keys, rates_are_found_among_cold_keys_and_fade)
{
    struct talk *talk = talk_new(NULL);

    ANSWERS(talk, "KULA.HOTKEYS", "*0\r\n");
    run_traffic(talk, 25);
    cr_expect(labs(field(talk, "often", "reads_per_s") - 600) < 120);
    cr_expect(labs(field(talk, "seldom", "writes_per_s") - 200) < 70);
    cr_expect(field(talk, "often", "writes_per_s") == 0);
    cr_expect(field(talk, "cold", "reads_per_s") == -1);
    ANSWER_HAS(talk, "KULA.HOTKEYS 1", "*1\r\n*10\r\n$3\r\nkey\r\n$5\r\noften");
    talk_later(talk, 60 * 1000);
    ANSWERS(talk, "KULA.HOTKEYS", "*0\r\n");
    talk_free(talk);
}

CASE(hot_keys, light_traffic_is_counted_exactly_after_a_burst)
{
    struct talk *talk = talk_new(NULL);
    int i;

    for (i = 0; i < 5000; i++)
        (void)talk_ask(talk, "PING");
    for (i = 0; i < 500; i++) {
        (void)talk_ask(talk, "MGET first second");
        talk_later(talk, 100);
    }
    cr_expect(field(talk, "first", "reads_per_s") == 10);
    cr_expect(field(talk, "second", "reads_per_s") == 10);
    talk_free(talk);
}

CASE(hot_keys, long_names_are_truncated_and_databases_differ)
{
    struct talk *talk = talk_new(NULL);
    char line[400];
    int i;

    (void)snprintf(line, sizeof(line), "GET %0300d", 7);
    ANSWERS(talk, "SELECT 3", "+OK\r\n");
    for (i = 0; i < 12; i++)
        (void)talk_ask(talk, line);
    ANSWERS(talk, "SELECT 0", "+OK\r\n");
    (void)talk_ask(talk, line);
    cr_expect(field(talk, "$128\r\n000", "key_bytes") == 300);
    cr_expect(field(talk, "$128\r\n000", "db") == 3);
    ANSWER_HAS(talk, "KULA.HOTKEYS", "*1\r\n*10\r\n");
    ANSWER_HAS(talk, "KULA.HOTKEYS 0", "-ERR the count must be positive");
    ANSWER_HAS(talk, "KULA.HOTKEYS x", "-ERR value is not an integer");
    ANSWER_HAS(talk, "KULA.HOTKEYS 1 2", "-ERR syntax error");
    talk_free(talk);
}
