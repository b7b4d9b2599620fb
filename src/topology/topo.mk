src_libkula_a_SOURCES += \
	src/node/topology_command.c \
	src/node/topology_host.c \
	src/node/topology_host.h \
	src/topology/heal.c \
	src/topology/heal.h \
	src/topology/plan.c \
	src/topology/plan.h \
	src/topology/tokens.c \
	src/topology/tokens.h \
	src/topology/topology.c \
	src/topology/topology.h \
	src/topology/vote.c \
	src/topology/vote.h
