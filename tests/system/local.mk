check_scripts += $(patsubst $(top_srcdir)/%,%, \
	$(wildcard $(top_srcdir)/tests/system/test_*.py))
