# Print an optspec for argparse to handle cmd's options that are independent of any subcommand.
function __fish_baoctl_global_optspecs
    string join \n h/help V/version
end

function __fish_baoctl_needs_command
    # Figure out if the current invocation already has a command.
    set -l cmd (commandline -opc)
    set -e cmd[1]
    argparse -s (__fish_baoctl_global_optspecs) -- $cmd 2>/dev/null
    or return
    if set -q argv[1]
        # Also print the command, so this can be used to figure out what it is.
        echo $argv[1]
        return 1
    end
    return 0
end

function __fish_baoctl_using_subcommand
    set -l cmd (__fish_baoctl_needs_command)
    test -z "$cmd"
    and return 1
    contains -- $cmd[1] $argv
end

complete -c baoctl -n "__fish_baoctl_needs_command" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_needs_command" -s V -l version -d 'Print version'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "check" -d 'Run the preflight checks, or check the health of a cluster on Raft'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "watch" -d 'Estimate the outage on the live data, and change nothing'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "migrate-raft" -d 'Move a server from file storage to a Raft cluster'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "migrate-vault" -d 'Move a HashiCorp Vault to an empty release of OpenBao beside it'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "join" -d 'Make the server of this machine a member of a cluster on other machines'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "restore" -d 'Restore a Raft snapshot or a data directory'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "reseed" -d 'Replace a server with an empty Raft cluster that has new keys'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "status" -d 'Show the migration\'s progress and each server\'s state'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "attach" -d 'Show the run that another terminal started, and answer its questions'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "resume" -d 'Continue a run that failed or was stopped'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "rollback" -d 'Undo the newest run: return to the old storage, members, seal or version'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "history" -d 'List the runs of a server, and what each can still undo'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "report" -d 'Print the report of a run as Markdown'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "land" -d 'Write the change of the last run to Git, then let Flux or Argo CD manage the release again'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "cleanup" -d 'Remove the old data and everything else that an ended run left behind'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "scale" -d 'Add members to a release on Raft, up to three or five voters'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "migrate-seal" -d 'Give a cluster on Raft another seal: auto-unseal, or back to unseal shares'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "rotate-keys" -d 'Replace the unseal or recovery keys of a cluster on Raft by new shares'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "upgrade" -d 'Upgrade a cluster on Raft, one member at a time'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "restart" -d 'Restart a cluster on Raft, one member at a time'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "repair" -d 'Repair a broken member or a lost quorum'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "rehearse" -d 'Carry out a whole migration on local servers'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "backup" -d 'Save and verify a snapshot of a cluster on Raft, now or on a schedule'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "snapshot" -d 'Inspect, verify, convert and compare Raft snapshots, and read their secrets'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "runbook" -d 'List, print, validate and run runbooks'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "docs" -d 'Print a page of the manual, the token\'s policy or the Kubernetes Role'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "man" -d 'Print the manual page, or write one page per command'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "completions" -d 'Print the completion script of a shell'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "install" -d 'Copy this program into a directory'
complete -c baoctl -n "__fish_baoctl_needs_command" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l vault -l source -d 'Check the move of this other release to the target' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l from-snapshot -d 'Use this Raft snapshot instead of a server\'s data, in any form that `restore` takes' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l cluster-id -d 'Id of the cluster that the snapshot must come from, as `bao status` shows it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l cluster-dir -d 'Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l repo -d 'Checkout of the Git repository that Flux or Argo CD reads, to compare it with the release' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l skip-entries -d 'For a server on Raft: pass without the keys that decrypt its entries'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand check" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l every -d 'Repeat after this time, for example 10m' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l max-outage -d 'Longest accepted outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l runbook -d 'Estimate for another runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -l json -d 'Print one JSON object per round'
complete -c baoctl -n "__fish_baoctl_using_subcommand watch" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l lose-writes-of -d 'If two stores on the volume differ' -r -f -a "file\t''
pebbledb\t''
raft\t''
file-aside\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l source -d 'Move this release, which is on PostgreSQL, to the empty release that --release names' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l repo -d 'Checkout of the Git repository that Flux or Argo CD reads' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l cluster-dir -d 'Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l accept-single-backup -d 'Continue with the run\'s own backup alone, although Velero or a driver with VolumeSnapshots could make another'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -l take-services -d 'Let the Services of that release lead to the new one afterwards'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-raft" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l vault -d 'Release of the Vault, as `helm list` names it, or the name of a Deployment' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l take-services -d 'Let the Services of the Vault lead to OpenBao afterwards, so that clients keep their address'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-vault" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l certificate -d 'Certificate of that member (PEM), if no known authority signed it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand join" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l from-directory -d 'Restore this data directory of a stopped server on file storage' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l cluster-id -d 'Id of the cluster that the snapshot must come from, as `bao status` shows it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l gone -d 'With --overwrite: confirm that these members never return with their data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l follow -d 'Get the data from the server at this address, which has the snapshot by this run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l certificate -d 'Certificate of that server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l token-out -d 'Make a root token with the shares or recovery keys, and keep it in this new private file' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l overwrite -d 'Replace the data of a cluster on Raft'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l lose-entries -d 'Restore the snapshot without its damaged entries'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l lose-writes -d 'Restore the snapshot although an earlier run has a copy with newer writes'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand restore" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l sops-file -d 'Also write the new keys to this file (.json or .yaml), encrypted by `sops` as your `.sops.yaml` says' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l lose-data -d 'Accept the loss of the source\'s data'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand reseed" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l run -d 'Show this run instead of the newest' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -l json -d 'Print one JSON object'
complete -c baoctl -n "__fish_baoctl_using_subcommand status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand attach" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l runbook -d 'New path of the run\'s own runbook, with its programs beside it' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l from-snapshot -d 'New path of the snapshot, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l sops-file -d 'Write the new keys to this file, encrypted by `sops`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l accept-changed-runbook -d 'Continue with the runbook as it was edited after the run started'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l accept-single-backup -d 'Continue with the run\'s own backup alone, although that of Velero or a VolumeSnapshot failed'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l skip -d 'Continue without the program of your runbook that has failed'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l from-cluster -d 'Take over a run that was started on another machine, with the journal copy in the Kubernetes cluster'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l lose-data -d 'Accept the loss of the source\'s data'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -l no-sops-file -d 'Write the new keys to no `sops` file'
complete -c baoctl -n "__fish_baoctl_using_subcommand resume" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l seal-key-file -d 'File or pipe with the key of a `static` seal, for --keep-writes' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l export -d 'Save a Raft snapshot of the new cluster to this file first' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l repo -d 'Checkout of the Git repository that Flux or Argo CD reads' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l cluster-dir -d 'Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l runbook -d 'New path of the run\'s own runbook, with its programs beside it' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l keep-writes -d 'Undo `migrate-raft` with today\'s data and keys, so that no write is lost'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l lose-writes -d 'Accept the loss of what clients wrote to the new cluster, and save nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l skip -d 'Continue if a program of your runbook fails'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l from-cluster -d 'Take over a run that was started on another machine, with the journal copy in the Kubernetes cluster'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand rollback" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -l json -d 'Print one JSON object'
complete -c baoctl -n "__fish_baoctl_using_subcommand history" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -l json -d 'Print one JSON object: the run as in `baoctl history`, its summary, and the Markdown'
complete -c baoctl -n "__fish_baoctl_using_subcommand report" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l repo -d 'Checkout of the repository' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l cluster-dir -d 'Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l voters -d 'Members of the cluster: 1, 3 or 5' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l render-chart -d 'Chart of the server, to verify the changed values with `helm template`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l watch -d 'Time to keep watching the release once Flux or Argo CD has applied Git, for example 90s or 15m' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l network-only -d 'Change only network policies and node firewalls, which is harmless before the migration'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l dry-run -d 'Print the difference, and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l push -d 'Push the branch to `origin`'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l pull-request -d 'Push the branch, and open a pull request with `gh` or `glab`'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l from-cluster -d 'Take over a run that was started on another machine, with the journal copy in the Kubernetes cluster'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand land" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l grace -d 'Least time since the end of the run, for example 90m or 3d' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l all -d 'Clean up each run that has ended, the oldest first'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l no-snapshot -d 'Keep no snapshot of the cluster, and do not require today\'s keys'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l dry-run -d 'List what would be removed, and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l from-cluster -d 'Take over a run that was started on another machine, with the journal copy in the Kubernetes cluster'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand cleanup" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l repo -d 'Checkout of the Git repository that Flux or Argo CD reads' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l cluster-dir -d 'Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand scale" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l seal -d 'File with the `seal` stanza, or `shamir`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l seal-secret -d 'On Kubernetes: Secret with the seal\'s credentials' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l seal-stanza -d 'The stanza itself, from the machine that has its file' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l repo -d 'Checkout of the Git repository that Flux or Argo CD reads' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l cluster-dir -d 'Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand migrate-seal" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l shares -l key-shares -d 'Number of new shares' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l threshold -l key-threshold -d 'Number of them that is needed to unseal' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l out -d 'New private file for the shares, which --keys-file reads' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l encrypt-to -d 'Public key of each holder, for PGP or age' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l repo -d 'Checkout of the Git repository that Flux or Argo CD reads' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l cluster-dir -d 'Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand rotate-keys" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l to -d 'Version of OpenBao in three numbers, best its newest patch' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l image -d 'Image of that version, with its tag, if its name does not follow from the present one' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l repo -d 'Checkout of the Git repository that Flux or Argo CD reads' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l cluster-dir -d 'Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand upgrade" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand restart" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l certificate -d 'Certificate of that leader (PEM), if no known authority signed it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l gone -d 'Confirm that these members never return with their data, and give up what only they have' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l from-backup -d 'Continue from this snapshot or copy of a Raft volume, if the quorum is lost and each store is older' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l token-out -d 'Make a root token with the shares or recovery keys, and keep it in this new private file' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l lose-writes -d 'Continue from the best store, although a backup or another storage has newer writes'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l lose-entries -d 'Continue from the best store without its damaged entries'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l only-unseal -d 'Unseal this machine\'s server, and start no run'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand repair" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l entries -d 'Create at least this many entries' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l shares -d 'Number of unseal shares' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l threshold -d 'Number of shares needed to unseal' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l seal -d 'Let the servers unseal themselves by the `seal` stanza in this file' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l source -d 'Storage of the source. pebbledb needs `bao` 2.7' -r -f -a "file\t''
pebbledb\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l data-dir -d 'Use a copy of this data directory instead of sample data' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l from-snapshot -d 'Use this Raft snapshot instead of a server\'s data, in any form that `restore` takes' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l cluster-id -d 'Id of the cluster that the snapshot must come from, as `bao status` shows it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l runbook -d 'Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l extends -d 'Add the hooks of that file to this built-in runbook, whatever its `extends` says' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l voters -d 'Members of the cluster afterwards' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l accept -d 'Continue although this check finds a risk, or cannot be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l work-dir -d 'Directory for the servers and the run\'s files' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l bao -d 'The `bao` program' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l large -d 'Add a value that exceeds Raft\'s default limit of 1 MiB'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l namespaces -d 'Add child namespaces'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l standby-reads -d 'Let standbys answer reads, which relieves the leader'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l consistent-reads -d 'Let clients read their own writes, which is the default'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l lose-audit -d 'Move or restore the data although the release declares no audit device, and the source has some'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l run-programs -d 'Run the programs of your runbook, which are otherwise only shown'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l keep -d 'Keep the servers running at the end'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l discard -d 'Remove the earlier rehearsal in the directory first, even if it is not finished'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l stop -d 'Only stop the servers of the rehearsal in the directory'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l source-only -d 'Only create the source, for `baoctl migrate-raft --platform local`'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand rehearse" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l keep -d 'Number of newest snapshots to keep' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l schedule -d 'Set up a schedule: hourly, daily, or an expression of cron (Kubernetes) or systemd (host)' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l s3 -d 'Let the chart\'s snapshot agent upload them, for example to `s3://bucket/openbao`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l s3-host -d 'Host of that store, for example s3.eu-west-1.amazonaws.com' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l s3-secret -d 'Secret with its `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, and `ca.crt` if it has a private CA' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l fetch -d 'Copy the newest scheduled snapshot from its PVC, or the newest of a day such as 20270131' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l accept -d 'Pass although this check warns, or could not be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l cluster-dir -d 'Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l repo -d 'Checkout of the Git repository that gets the schedule, on a new branch' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l dry-run -d 'Print what would change, and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -s y -l yes -d 'Set up or remove the schedule without a question'
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l skip-entries -d 'Pass without the keys that decrypt the entries'
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand backup" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and not __fish_seen_subcommand_from inspect verify convert diff list get help" -s h -l help -d 'Print help'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and not __fish_seen_subcommand_from inspect verify convert diff list get help" -f -a "inspect" -d 'Verify a snapshot and show what it contains'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and not __fish_seen_subcommand_from inspect verify convert diff list get help" -f -a "verify" -d 'Verify the checksums of a snapshot, and that each entry decrypts'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and not __fish_seen_subcommand_from inspect verify convert diff list get help" -f -a "convert" -d 'Convert the data directory of a sealed or stopped server to a snapshot'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and not __fish_seen_subcommand_from inspect verify convert diff list get help" -f -a "diff" -d 'Compare two snapshots or data directories by entry, or with keys by KV secret'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and not __fish_seen_subcommand_from inspect verify convert diff list get help" -f -a "list" -d 'List KV mounts, secrets or versions in a snapshot or data directory, without a server'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and not __fish_seen_subcommand_from inspect verify convert diff list get help" -f -a "get" -d 'Print a KV secret from a snapshot or data directory, without a server'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and not __fish_seen_subcommand_from inspect verify convert diff list get help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from inspect" -l json -d 'Print one JSON object'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from inspect" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from verify" -l accept -d 'Pass although this check warns, or could not be made' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from verify" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from verify" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from verify" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from verify" -l seal-key-file -d 'File or pipe with the key of a `static` seal' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from verify" -l skip-entries -d 'Pass without the keys that decrypt the entries'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from verify" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from verify" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from convert" -l out -d 'The snapshot to write. It appears when it is complete' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from convert" -l graft -d 'Snapshot to take `core/raft/tls` from' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from convert" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from diff" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from diff" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from diff" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from diff" -l seal-key-file -d 'File or pipe with the key of a `static` seal' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from diff" -l json -d 'Print one JSON object'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from diff" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from diff" -l old-files -d 'Read the data directory of file storage, even if a migration has left it or a Raft store lies beside it'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from diff" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l mount -d 'The mount that PATH is relative to' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l namespace -l ns -d 'The OpenBao namespace that paths are relative to' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l seal-key-file -d 'File or pipe with the key of a `static` seal' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l format -d 'The form of the output' -r -f -a "table\t''
json\t''
yaml\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l old-files -d 'Read the data directory of file storage, even if a migration has left it or a Raft store lies beside it'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l versions -d 'Show the versions of the secret PATH, as `bao kv metadata get` does'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -l json -d 'The same as --format json'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l mount -d 'The mount that PATH is relative to' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l namespace -l ns -d 'The OpenBao namespace that paths are relative to' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l seal-key-file -d 'File or pipe with the key of a `static` seal' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l field -d 'Print only this field; into a pipe or file exactly as it is, without a line end' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l version -d 'The version to read; 0 is the current one' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l format -d 'The form of the output' -r -f -a "table\t''
json\t''
yaml\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l old-files -d 'Read the data directory of file storage, even if a migration has left it or a Raft store lies beside it'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l deleted -d 'Show the data of a deleted version too'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -l json -d 'The same as --format json'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from get" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from help" -f -a "inspect" -d 'Verify a snapshot and show what it contains'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from help" -f -a "verify" -d 'Verify the checksums of a snapshot, and that each entry decrypts'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from help" -f -a "convert" -d 'Convert the data directory of a sealed or stopped server to a snapshot'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from help" -f -a "diff" -d 'Compare two snapshots or data directories by entry, or with keys by KV secret'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from help" -f -a "list" -d 'List KV mounts, secrets or versions in a snapshot or data directory, without a server'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from help" -f -a "get" -d 'Print a KV secret from a snapshot or data directory, without a server'
complete -c baoctl -n "__fish_baoctl_using_subcommand snapshot; and __fish_seen_subcommand_from help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and not __fish_seen_subcommand_from list show validate run schema help" -s h -l help -d 'Print help'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and not __fish_seen_subcommand_from list show validate run schema help" -f -a "list" -d 'List the built-in runbooks'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and not __fish_seen_subcommand_from list show validate run schema help" -f -a "show" -d 'Print a built-in runbook, or the whole runbook that results from your file'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and not __fish_seen_subcommand_from list show validate run schema help" -f -a "validate" -d 'Validate a runbook file'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and not __fish_seen_subcommand_from list show validate run schema help" -f -a "run" -d 'Run a runbook that moves no data, such as a backup with your own programs'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and not __fish_seen_subcommand_from list show validate run schema help" -f -a "schema" -d 'Print the JSON schema of runbooks, for editors'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and not __fish_seen_subcommand_from list show validate run schema help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from show" -l extends -d 'Add the hooks of the file to this built-in runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from validate" -l json -d 'Print one JSON object instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from validate" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l platform -d 'Platform of the server' -r -f -a "kubernetes\t'A release on a Kubernetes cluster'
host\t'The server of this machine: a systemd unit or a container'
local\t'`bao` processes of a rehearsal on this machine'"
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l unit -d 'Systemd unit that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l container -d 'Container of Podman or Docker that runs the server' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l config -d 'Configuration file or directory of a server that is stopped, as for `bao server -config`' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l host -d 'Machines to reach by `ssh`, for one cluster' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l context -d 'Context of the kubeconfig' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -s n -l namespace -d 'Namespace of the release; on Kubernetes there is no default' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l release -d 'Release, as `helm list` names it' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l kubeconfig -d 'Kubeconfig' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l driver -d 'Driver that changes the release' -r -f -a "helm\t''
flux\t''
manifests\t''
manual\t''"
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l chart -d 'Chart of a Helm release, needed only if it has subcharts' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l values -d 'With --driver helm or flux' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l helper-image -d 'Image with sh, tar and sha256sum, if the server\'s image lacks them' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l unseal-secret -d 'Secret with the unseal keys and a token, used if no other flag names keys' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l work-dir -d 'Directory for the run\'s files, and for local servers' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l journal -d 'Journal of the run, if it was moved' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l from -d 'First step to run, if those before it are done' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l until -d 'Last step to run' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l max-outage -d 'Limit of the outage, for example 60s' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l approve -d 'Answer yes to the pause with this name in your runbook' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l approver -d 'Record this person as the one who has approved, beside the user of this process' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l keys-file -d 'File or pipe with the unseal keys, or - for standard input' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l keys-command -d 'Shell command that prints such a file, for example `sops -d keys.json`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l keys-fd -d 'File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l confirm-outage -d 'Answer the questions that ask you to type a name, before an outage or a loss of data' -r
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l force-conflicts -d 'With --driver manifests: take over fields that other managers own, such as kubectl'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l dry-run -d 'Print each call and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l no-rollback -d 'Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l ask-keys -d 'Ask for the unseal keys and the token at the terminal, with hidden input'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -s y -l yes -d 'Answer yes to questions, but not to those that ask you to type a name'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -l json -d 'Print one JSON object per line instead of text'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -s q -l quiet -d 'Print only failures and the summary'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -s v -l verbose -d 'Print each call and more details'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from run" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from schema" -s h -l help -d 'Print help'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from help" -f -a "list" -d 'List the built-in runbooks'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from help" -f -a "show" -d 'Print a built-in runbook, or the whole runbook that results from your file'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from help" -f -a "validate" -d 'Validate a runbook file'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from help" -f -a "run" -d 'Run a runbook that moves no data, such as a backup with your own programs'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from help" -f -a "schema" -d 'Print the JSON schema of runbooks, for editors'
complete -c baoctl -n "__fish_baoctl_using_subcommand runbook; and __fish_seen_subcommand_from help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c baoctl -n "__fish_baoctl_using_subcommand docs" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand man" -l out -d 'Write the pages to this directory' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand man" -l markdown -d 'Write the reference of the commands and the exit codes to this directory, as Markdown' -r -F
complete -c baoctl -n "__fish_baoctl_using_subcommand man" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand completions" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand install" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "check" -d 'Run the preflight checks, or check the health of a cluster on Raft'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "watch" -d 'Estimate the outage on the live data, and change nothing'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "migrate-raft" -d 'Move a server from file storage to a Raft cluster'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "migrate-vault" -d 'Move a HashiCorp Vault to an empty release of OpenBao beside it'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "join" -d 'Make the server of this machine a member of a cluster on other machines'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "restore" -d 'Restore a Raft snapshot or a data directory'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "reseed" -d 'Replace a server with an empty Raft cluster that has new keys'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "status" -d 'Show the migration\'s progress and each server\'s state'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "attach" -d 'Show the run that another terminal started, and answer its questions'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "resume" -d 'Continue a run that failed or was stopped'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "rollback" -d 'Undo the newest run: return to the old storage, members, seal or version'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "history" -d 'List the runs of a server, and what each can still undo'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "report" -d 'Print the report of a run as Markdown'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "land" -d 'Write the change of the last run to Git, then let Flux or Argo CD manage the release again'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "cleanup" -d 'Remove the old data and everything else that an ended run left behind'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "scale" -d 'Add members to a release on Raft, up to three or five voters'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "migrate-seal" -d 'Give a cluster on Raft another seal: auto-unseal, or back to unseal shares'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "rotate-keys" -d 'Replace the unseal or recovery keys of a cluster on Raft by new shares'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "upgrade" -d 'Upgrade a cluster on Raft, one member at a time'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "restart" -d 'Restart a cluster on Raft, one member at a time'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "repair" -d 'Repair a broken member or a lost quorum'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "rehearse" -d 'Carry out a whole migration on local servers'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "backup" -d 'Save and verify a snapshot of a cluster on Raft, now or on a schedule'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "snapshot" -d 'Inspect, verify, convert and compare Raft snapshots, and read their secrets'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "runbook" -d 'List, print, validate and run runbooks'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "docs" -d 'Print a page of the manual, the token\'s policy or the Kubernetes Role'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "man" -d 'Print the manual page, or write one page per command'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "completions" -d 'Print the completion script of a shell'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "install" -d 'Copy this program into a directory'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and not __fish_seen_subcommand_from check watch migrate-raft migrate-vault join restore reseed status attach resume rollback history report land cleanup scale migrate-seal rotate-keys upgrade restart repair rehearse backup snapshot runbook docs man completions install help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from snapshot" -f -a "inspect" -d 'Verify a snapshot and show what it contains'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from snapshot" -f -a "verify" -d 'Verify the checksums of a snapshot, and that each entry decrypts'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from snapshot" -f -a "convert" -d 'Convert the data directory of a sealed or stopped server to a snapshot'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from snapshot" -f -a "diff" -d 'Compare two snapshots or data directories by entry, or with keys by KV secret'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from snapshot" -f -a "list" -d 'List KV mounts, secrets or versions in a snapshot or data directory, without a server'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from snapshot" -f -a "get" -d 'Print a KV secret from a snapshot or data directory, without a server'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from runbook" -f -a "list" -d 'List the built-in runbooks'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from runbook" -f -a "show" -d 'Print a built-in runbook, or the whole runbook that results from your file'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from runbook" -f -a "validate" -d 'Validate a runbook file'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from runbook" -f -a "run" -d 'Run a runbook that moves no data, such as a backup with your own programs'
complete -c baoctl -n "__fish_baoctl_using_subcommand help; and __fish_seen_subcommand_from runbook" -f -a "schema" -d 'Print the JSON schema of runbooks, for editors'
