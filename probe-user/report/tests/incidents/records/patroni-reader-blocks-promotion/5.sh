psql -c "create table t(i int)"
