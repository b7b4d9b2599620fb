/*
 * format.h - the constants of the RDB format. The README has its layout.
 */
#ifndef STORAGE_RDB_FORMAT_H
#define STORAGE_RDB_FORMAT_H

enum rdb_version {
    RDB_VERSION_CHECKSUM = 5, /* the first with a checksum */
    RDB_VERSION_REDIS_7_0 = 10,
    RDB_VERSION_REDIS_7_2 = 11, /* the last that Valkey reads too */
    RDB_VERSION_REDIS_7_4 = 12,
    RDB_VERSION_REDIS_8_8 = 14,
    RDB_VERSION_VALKEY_9 = 80, /* from here on, Valkey's numbers apply */
    RDB_VERSION_MAX = 99,
};

enum rdb_type {
    RDB_TYPE_STRING = 0,
    RDB_TYPE_LIST = 1,
    RDB_TYPE_SET = 2,
    RDB_TYPE_ZSET_TEXT = 3,
    RDB_TYPE_HASH = 4,
    RDB_TYPE_ZSET = 5,
    RDB_TYPE_MODULE = 7,
    RDB_TYPE_HASH_ZIPMAP = 9,
    RDB_TYPE_LIST_ZIPLIST = 10,
    RDB_TYPE_SET_INTSET = 11,
    RDB_TYPE_ZSET_ZIPLIST = 12,
    RDB_TYPE_HASH_ZIPLIST = 13,
    RDB_TYPE_LIST_QUICKLIST_1 = 14,
    RDB_TYPE_STREAM_1 = 15,
    RDB_TYPE_HASH_LISTPACK = 16,
    RDB_TYPE_ZSET_LISTPACK = 17,
    RDB_TYPE_LIST_QUICKLIST_2 = 18,
    RDB_TYPE_STREAM_2 = 19, /* adds the counters for a group's lag */
    RDB_TYPE_SET_LISTPACK = 20,
    RDB_TYPE_STREAM_3 = 21, /* adds a consumer's active time */
    RDB_TYPE_VALKEY_HASH_EXPIRY = 22,
    RDB_TYPE_HASH_EXPIRY = 24,
    RDB_TYPE_HASH_EXPIRY_LISTPACK = 25,
    RDB_TYPE_STREAM_4 = 26, /* adds idempotent producers */
    RDB_TYPE_STREAM_5 = 27, /* adds entries released by XNACK */
    RDB_TYPE_ARRAY = 28,
};

enum rdb_opcode {
    RDB_OPCODE_KEY_METADATA = 243, /* in Valkey: a slot import */
    RDB_OPCODE_SLOT_INFO = 244,
    RDB_OPCODE_LIBRARY = 245,
    RDB_OPCODE_MODULE_AUX = 247,
    RDB_OPCODE_IDLE = 248,
    RDB_OPCODE_FREQUENCY = 249,
    RDB_OPCODE_AUX = 250,
    RDB_OPCODE_DB_SIZE = 251,
    RDB_OPCODE_EXPIRE_MS = 252,
    RDB_OPCODE_EXPIRE_S = 253,
    RDB_OPCODE_SELECT = 254,
    RDB_OPCODE_END = 255,
};

/* The first byte of a length or string. */
enum rdb_lead {
    RDB_LENGTH_14 = 0x40,
    RDB_LENGTH_32 = 0x80,
    RDB_LENGTH_64 = 0x81,
    RDB_STRING_INT_8 = 0xc0,
    RDB_STRING_INT_16 = 0xc1,
    RDB_STRING_INT_32 = 0xc2,
    RDB_STRING_LZF = 0xc3,
};

enum rdb_entry_flag { RDB_ENTRY_DELETED = 1, RDB_ENTRY_SAME_FIELDS = 2 };

enum {
    RDB_HEADER_BYTES = 9,
    RDB_FOOTER_BYTES = 2 + 8, /* of a payload */
    RDB_MARK_BYTES = 40,      /* ends a diskless transfer */
};

/* The AUX field that marks a backup of Kula; see ctl/backup/backup.h. */
#define RDB_AUX_BACKUP "kula-backup"
#define RDB_AUX_INDEX "kula-index" /* of such a backup */

#endif
