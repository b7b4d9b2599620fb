/*
 * events.h - the bits of notify-keyspace-events. They are also sent on the bus.
 */
#ifndef CONFIG_EVENTS_H
#define CONFIG_EVENTS_H

/* The letter of each bit, lowest first. */
#define EVENTS_LETTERS "g$lshzxetdnKEm"

enum events_class {
    EVENTS_GENERIC = 1 << 0,
    EVENTS_STRING = 1 << 1,
    EVENTS_LIST = 1 << 2,
    EVENTS_SET = 1 << 3,
    EVENTS_HASH = 1 << 4,
    EVENTS_ZSET = 1 << 5,
    EVENTS_EXPIRED = 1 << 6,
    EVENTS_EVICTED = 1 << 7,
    EVENTS_STREAM = 1 << 8,
    EVENTS_MODULE = 1 << 9,
    EVENTS_ALL = (1 << 10) - 1, /* the letter A */
    EVENTS_NEW = 1 << 10,
    EVENTS_KEYSPACE = 1 << 11,
    EVENTS_KEYEVENT = 1 << 12,
    EVENTS_MISS = 1 << 13,
};

#endif
