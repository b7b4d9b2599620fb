src_libkula_a_SOURCES += \
	src/txn/key_set.c \
	src/txn/key_set.h \
	src/txn/leases.c \
	src/txn/leases.h \
	src/txn/ledger.c \
	src/txn/ledger.h \
	src/txn/saved_keys.c \
	src/txn/saved_keys.h \
	src/txn/txn.c \
	src/txn/txn.h

EXTRA_DIST += src/txn/README
