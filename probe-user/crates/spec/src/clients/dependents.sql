SELECT format('the publication %I', pubname) FROM pg_catalog.pg_publication WHERE puballtables
UNION ALL
SELECT 'a publication of the schema netsplit' FROM pg_catalog.pg_depend
 WHERE classid = to_regclass('pg_catalog.pg_publication_namespace')
   AND refclassid = 'pg_catalog.pg_namespace'::regclass AND refobjid = to_regnamespace('netsplit')
UNION ALL
SELECT format('the logical slot %I (%s)', slot_name, plugin) FROM pg_catalog.pg_replication_slots
 WHERE database = current_database() AND plugin <> 'pgoutput'
UNION ALL
SELECT format('the event trigger %I', evtname) FROM pg_catalog.pg_event_trigger
 WHERE evtenabled IN ('O', 'A') AND evtevent IN ('ddl_command_start', 'ddl_command_end', 'sql_drop')
   AND coalesce(evttags && '{CREATE SCHEMA, CREATE TABLE, CREATE INDEX, GRANT, DROP TABLE, DROP SCHEMA}', true)
   AND evtfoid NOT IN (SELECT objid FROM pg_catalog.pg_depend JOIN pg_catalog.pg_extension e ON e.oid = refobjid
                        WHERE classid = 'pg_catalog.pg_proc'::regclass AND extname IN ('pgaudit', 'timescaledb', 'citus'))
