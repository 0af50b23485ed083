//! The cases. Each has its own release and namespace.
//!
//! Every change must pass those without `full_`. Of the others the commit draws some.

use crate::commands::Coverage;
use crate::figures::Figures;

/// Name and function of a case.
pub type Case = (&'static str, fn() -> Figures);

macro_rules! cases {
    ($($module:ident::$name:ident,)*) => {
        &[$((stringify!($name), crate::$module::$name),)*]
    };
}

/// The cases that run each command.
pub const COVERAGE: Coverage = &[
    (
        "file_storage_becomes_three_voters_on_2_7_whose_snapshot_restores",
        &[
            "check",
            "migrate-raft",
            "watch",
            "resume",
            "attach",
            "status",
            "report",
            "history",
            "cleanup",
            "scale",
            "rollback",
            "rotate-keys",
            "migrate-seal",
            "upgrade",
            "restore",
            "backup",
        ],
    ),
    ("damaged_store_and_two_lost_disks_are_repaired", &["repair"]),
    ("reseed_and_rollback", &["reseed"]),
    (
        "deployment_moves_to_the_release_beside_it",
        &["migrate-vault"],
    ),
    (
        "argo_cd_follows_a_migration_an_upgrade_and_a_rollback",
        &["land"],
    ),
];

/// Cases that run side by side.
pub const SHARED: &[Case] = cases![
    argo_cd::argo_cd_follows_a_migration_an_upgrade_and_a_rollback,
    argo_cd::full_argo_cd_returns_to_file_storage_with_later_values_and_each_address,
    argo_cd::full_argo_cd_parent_brings_the_values_of_its_application,
    argo_cd::full_argo_cd_rolling_sync_is_refused_until_it_is_paused,
    argo_cd::full_argo_cd_application_of_another_cluster_is_left_alone,
    auto_unseal::full_broken_seal_is_refused_and_its_stopped_server_rescued_scaled_and_restored,
    auto_unseal::full_static_source_is_rolled_back_then_killed_in_each_step,
    auto_unseal::full_transit_source_is_rolled_back_then_killed_in_each_step,
    auto_unseal::full_server_that_initialised_itself_moves_without_a_token,
    auto_unseal::full_seal_that_needs_a_sidecar_is_tried_with_it_once_it_is_named,
    automation::full_backup_job_of_the_platform_is_run_and_verified,
    direct::full_direct_route_is_rolled_back_then_killed_in_each_step,
    direct::full_direct_route_keeps_each_acknowledged_write,
    direct::full_write_to_a_source_that_others_unsealed_survives,
    monitoring::full_each_member_is_scraped_and_alerts_follow_its_state,
    drivers::full_release_changed_by_hand,
    drivers::full_release_managed_by_argo_cd,
    drivers::full_release_managed_by_kubectl,
    faults::full_follower_that_took_a_key_written_back_is_replaced,
    faults::full_pod_is_deleted_in_three_steps,
    faults::full_process_that_slept_changes_nothing,
    faults::full_run_finishes_without_its_terminal,
    helm::full_refused_write_is_found_or_rolled_back,
    helm::full_rollback_serves_clients_while_helm_fails,
    keep_writes::full_kept_writes_have_new_keys_and_need_the_seal_of_the_old_release,
    keep_writes::full_kept_writes_reach_pebbledb,
    keep_writes::full_kept_writes_survive_a_kill_in_each_step,
    max_outage::full_server_that_keeps_exiting_is_rolled_back_at_once,
    new_chart::full_defaults_of_chart_0_30_start_empty_and_the_secrets_come_back,
    new_chart::full_secrets_come_back_after_a_job_has_initialised_the_store_of_chart_0_30,
    new_chart::full_moved_release_that_gets_the_defaults_of_chart_0_30_is_repaired,
    new_chart::full_data_with_auto_unseal_comes_back_from_beside_an_initialised_store,
    helmfile::full_helmfile_keeps_three_voters_after_the_printed_way,
    namespaces::full_child_namespaces_survive_the_migration,
    other_systems::full_application_resumes_without_its_annotations,
    own_volume::deployment_moves_to_the_release_beside_it,
    own_volume::full_release_on_an_existing_pvc_moves_to_one_voter,
    platform::full_platform_behaviour,
    repair::damaged_store_and_two_lost_disks_are_repaired,
    repair::full_old_values_are_named_and_repaired_also_after_a_restart,
    repair::full_second_cluster_of_a_job_is_given_up_for_the_last_real_store,
    repair::full_run_continues_after_the_repair_of_its_first_volume,
    repair::full_repair_of_members_that_start_in_order_survives_kills_and_a_rollback,
    rescue::full_data_that_needs_2_6_is_rescued_with_that_version,
    rescue::full_release_on_raft_and_2_7_gets_back_data_that_needs_2_6,
    rescue::full_release_on_raft_without_its_data_is_rescued,
    rescue::full_server_scaled_to_zero_is_rescued,
    rescue::full_upgrade_to_2_7_that_stopped_the_server_is_rescued,
    reseed::reseed_and_rollback,
    restore_snapshot::full_snapshot_restores_a_lost_cluster,
    disaster::full_new_shares_and_the_scheduled_file_bring_all_voters_back,
    disaster::full_transit_and_the_scheduled_file_bring_all_voters_back,
    rollback::full_image_without_shell_moves_and_is_cleaned_up,
    rollback::full_migrate_raft_fast_from_pebbledb_with_exec_probe_is_rolled_back_from_one_voter,
    rollback::full_operator_migrate_from_pebbledb,
    rollback::full_operator_migrate_with_image_without_shell_rolls_back_after_a_kill,
    rollback::full_rollback_after_the_last_step_with_hook_that_runs_once,
    rollback::full_rollback_by_the_documented_commands,
    rollback::full_rollback_during_the_restore_with_hook_that_fails_on_empty_key,
    rollback::full_second_migration_with_hook_that_sleeps,
    rolling::full_cluster_of_kubectl_gets_new_keys_a_seal_and_an_upgrade,
    rolling::full_probes_and_hook_survive_new_keys_a_seal_and_an_upgrade,
    round_trip::clients_read_their_writes_on_the_way_to_raft_and_back,
    routes::full_migrate_raft_fast_with_path_probe_matches_helm,
    routes::full_migrate_raft_with_path_probe,
    routes::full_operator_migrate_with_path_probe,
    routes::full_resume_after_kill_in_each_step,
    scale::full_single_voter_of_kubectl_scales_to_three,
    shapes::full_consistent_reads_keep_a_sealed_member_out_of_the_service,
    shapes::full_liveness_probe_restarts_no_server_and_second_operator_is_refused,
    shapes::full_another_machine_resumes_with_custom_names_and_hook_that_retries_forever,
    shapes::full_migrate_raft_with_exec_probe_and_limited_token,
    rules::full_release_moves_under_limits_quotas_a_policy_and_a_login_that_expires,
    rules::full_rolling_update_of_manifests_ends_with_the_switch_and_returns_with_the_rollback,
    terminal::full_answers_alone_move_a_release_and_resume_it,
    trial::full_trial_refuses_members_that_form_no_cluster,
    trial::full_unsealer_and_secret_without_the_key_are_refused_by_the_checks,
    trial::full_trial_refuses_a_missing_token_then_joins_by_the_service_name,
    other_storages::full_two_servers_on_postgresql_move_and_roll_back,
    other_storages::full_vault_on_consul_moves_and_rolls_back,
    vault::full_vault_moves_to_the_release_beside_it,
    vault::full_vault_on_raft_moves_to_the_release_beside_it,
    released::full_released_schedule_runs_and_is_replaced,
    backup::full_schedule_with_tls_survives_kills_and_a_new_leader_and_goes_to_git,
    whole_way::file_storage_becomes_three_voters_on_2_7_whose_snapshot_restores,
];

/// Cases that change the whole cluster, or whose controllers keep it busy. Each runs alone.
pub const EXCLUSIVE: &[Case] = cases![
    accidents::full_drawn_accidents_end_with_three_voters_and_every_write,
    automation::full_automation_is_suspended_during_the_run,
    automation::full_backup_by_velero_is_awaited,
    faults::full_resume_after_apiserver_restarts,
    faults::full_rollback_with_a_dead_node,
    faults::full_run_finishes_after_a_minute_without_apiserver,
    faults::full_run_survives_a_stopped_kubelet,
    flux::full_flux_keeps_the_release_after_a_rollback,
    flux::full_flux_takes_the_release_back_after_the_merge,
    flux_operations::full_flux_follows_raft_seal_keys_and_upgrade,
    hindered::full_blocked_ports_missing_nodes_and_a_dead_ingress_are_named,
    max_outage::full_custom_runbook_rolls_back_after_max_outage,
    other_systems::full_velero_backup_needs_the_volume_of_the_source,
    repair::full_repair_waits_for_a_member_that_the_leader_reaches_late,
    round_trip::full_flux_clients_read_their_writes_on_the_way_to_raft_and_back,
    velero::full_real_velero_counts_only_with_the_data_and_restores_the_source,
];
