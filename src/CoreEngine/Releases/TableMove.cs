using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using CoreEngine.Typed;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Releases;

/// <summary>Takes a group from logged commands to its first transaction.</summary>
/// <remarks>A release with tables cannot run a logged command, and gets its state from a snapshot. So while such a
/// release and a deterministic one are both announced, the group is <em>sealed</em>: every member refuses commands, and
/// takes a snapshot. A command that was already on its way only costs another snapshot, because a replica with tables
/// pauses at it. Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class TableMove(GroupRuntime runtime, IReleasedMachine machine, ReleaseOutbox outbox)
{
    private readonly GroupContext _group = runtime.Context;
    private readonly RowMachine? _rows = machine.Rows as RowMachine;

    /// <summary>A member of each kind, or 0. Below the secret's level, none can announce rows.</summary>
    private (uint WithTables, uint WithoutRows, uint Unannounced) _members;
    private bool _hasSecret;

    /// <summary>Until then, calls wait for the secret. 0 before its announcement.
    /// </summary>
    private long _patientUntilNs;

    /// <summary>The bytes of commands that had been applied when the seal last asked for a snapshot.</summary>
    private long _coveredBytes = -1;

    /// <summary>The member that the seal waits for; 0 if there is no seal.</summary>
    private volatile uint _awaited;

    /// <summary>Any thread: why no command may be proposed, or default.</summary>
    internal Refusal Refusal => _awaited is not 0 and var replica ? new(RefusalCode.NotDeployed, replica) : default;

    /// <summary>No transaction may start until <see cref="Step"/> has seen the change.</summary>
    internal void LedgerChanged() => _rows?.Laggard = null;

    internal void ReadMembers(ReleaseLedger ledger, uint[] members, ulong ownBuild)
    {
        _hasSecret = ledger.Secret is not null;
        _members = _rows is { HasBegun: true } ? default : (
            members.FirstOrDefault(it => ledger.Find(it)?.Release.Rows is [_, ..] rows && HasTables(rows)),
            members.FirstOrDefault(
                it => ledger.Find(it)?.Release is { Rows: [] } other && (_rows is null || other.Build != ownBuild)),
            members.FirstOrDefault(it => ledger.Find(it) is null));
    }

    /// <param name="hasData">Without data, a member that has never announced itself has nothing to keep.</param>
    internal void Step(bool isAnnounced, bool hasData)
    {
        if (_rows is { HasBegun: true })
        {
            Finish(_rows);
        }
        else if (!_hasSecret && _rows is not null && (_rows.HasTables || IsForming(hasData)))
        {
            AwaitSecret(_rows, isAnnounced);
        }
        else
        {
            Await(_members.WithoutRows != 0 || !hasData ? _members.WithoutRows : _members.Unannounced, isAnnounced);
        }
    }

    /// <summary>A replica that has paused at a logged command asks for a snapshot that includes it.</summary>
    /// <returns>True if it must also announce its tables, so that the group is sealed.</returns>
    internal bool TryHeal(ApplyPause pause)
    {
        bool heals = _rows is { HasMetCommand: true } && _group.Configuration.Level >= FeatureLevels.Secrets;
        _group.Pause = heals && !pause.IsRequested ? pause with { IsRequested = true } : pause;
        return heals;
    }

    private static bool HasTables(byte[] catalog)
    {
        try
        {
            return RowCatalog.Parse(catalog).Tables is not [];
        }
        catch (System.IO.InvalidDataException)
        {
            // A later engine has written it. A needless seal loses nothing.
            return true;
        }
    }

    /// <summary>With a snapshot of the rows, no later release has to run the old commands or convert their state.
    /// </summary>
    private void Finish(RowMachine rows)
    {
        _ = TrySeal(0);
        if (rows.HasFormerState)
        {
            rows.HasFormerState = false;
            _group.Report(LogEvent.ReleaseChanged, "commands now run at the leader, as transactions");
            runtime.Snapshots.Request(null);
        }
    }

    /// <summary>Nothing shows that the class of a new group was ever deterministic, so it must log no command.
    /// </summary>
    private bool IsForming(bool hasData) => _group.IsNew == true && !hasData && _members.Unannounced != 0;

    private void AwaitSecret(RowMachine rows, bool isAnnounced)
    {
        ShardContext shard = _group.Shard;
        _patientUntilNs = _patientUntilNs == 0 && isAnnounced
            ? shard.Now + (shard.ProposalTimeoutNs / 4)
            : _patientUntilNs;
        if (_patientUntilNs == 0 || !outbox.HasReached(_patientUntilNs))
        {
            return;
        }

        rows.Laggard = _members switch
        {
            { Unannounced: not 0 and var replica } => replica,
            { WithoutRows: not 0 and var replica } => replica,
            _ => shard.Replica,
        };
        if (TrySeal(rows.Laggard.Value))
        {
            _group.SetProblem(
                LogEvent.ReleaseChanged,
                $"this class needs feature level {FeatureLevels.Secrets}, so the group refuses commands. It "
                + "enters that level once all its members are online with CoreEngine 0.7.0 or later. Start, upgrade "
                + "or remove the others");
        }
    }

    private void Await(uint laggard, bool isAnnounced)
    {
        _rows?.Laggard = _hasSecret ? laggard : null;
        if (isAnnounced && TrySeal(_members.WithTables == 0 ? 0 : laggard))
        {
            _group.SetProblem(
                LogEvent.ReleaseChanged,
                $"the group is moving to tables, and refuses commands until replica {laggard} also runs the release "
                + "with tables. Finish the deployment, or remove that replica. To go back, deploy the former release");
        }

        if (_awaited != 0 && _rows is not { HasTables: true } && _coveredBytes != machine.CommandBytes)
        {
            _coveredBytes = machine.CommandBytes;
            runtime.Snapshots.Request(null);
        }
    }

    /// <returns>True if the group is now sealed for another member than before.</returns>
    private bool TrySeal(uint awaited)
    {
        if (awaited == _awaited)
        {
            return false;
        }

        (_awaited, _coveredBytes) = (awaited, awaited == 0 ? -1 : _coveredBytes);
        _group.ClearProblem(LogEvent.ReleaseChanged);
        return awaited != 0;
    }
}
