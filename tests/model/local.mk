check_scripts += tests/model/check
