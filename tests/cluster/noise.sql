-- Changes an entry whenever a copy sets the migration lock, so that no two copies agree.
create function noise() returns trigger language plpgsql as $$
begin
  delete from openbao_kv_store where key = 'noise';
  insert into openbao_kv_store values ('/', '/sys/', 'noise', random()::text::bytea);
  return new;
end $$;
create trigger noise after insert on openbao_kv_store
  for each row when (new.key = 'migration') execute function noise();
