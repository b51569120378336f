psql -c "truncate t"
