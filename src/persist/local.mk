src_libkula_a_SOURCES += \
	src/persist/coalesce.c \
	src/persist/coalesce.h \
	src/persist/collection_recovery.c \
	src/persist/collection_recovery.h \
	src/persist/compaction.c \
	src/persist/compaction.h \
	src/persist/disk_tier.c \
	src/persist/disk_tier.h \
	src/persist/footer.c \
	src/persist/footer.h \
	src/persist/inspect.c \
	src/persist/inspect.h \
	src/persist/journal.c \
	src/persist/journal.h \
	src/persist/journal_format.c \
	src/persist/journal_format.h \
	src/persist/recovery.c \
	src/persist/recovery.h \
	src/persist/relog.c \
	src/persist/relog.h \
	src/persist/rewrite.c \
	src/persist/rewrite.h
