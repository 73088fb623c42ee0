using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Protocol.Releases;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>Keeps a group at its version if a database's migration fails, and decides when to try again.</summary>
/// <remarks>It stores nothing, so a replica that starts tries again at once. Shard's thread only.</remarks>
internal sealed class FailedRises(GroupContext group, IReleasedMachine machine, ReleaseOutbox outbox)
{
    private const long DelayNsMin = 1_000_000_000;
    private const long DelayNsMax = 300 * DelayNsMin;

    /// <summary>An attempt holds up the commands, so the wait after it is at least this many times as long.</summary>
    private const long WaitPerAttempt = 20;

    /// <summary>The group's version at the last failure; -1 if it has risen since, or nothing has failed.</summary>
    private int _stuckAt = -1;
    private long _beganNs;
    private long _delayNs;
    private long _retryAtNs;
    private long _commandBytes;

    /// <summary>The version that this release declares.</summary>
    internal int Declared { get; } = machine.Version;

    internal bool HasFailed => _stuckAt >= 0;

    internal bool MayTry { get; private set; } = true;

    internal string Unsupported(int version, ulong index) =>
        $"the group entered application version {version} at index {index}, and this release declares {Declared}. "
        + $"A version never falls; deploy a release that declares at least {version}";

    internal void Begin() => _beganNs = group.Shard.Now;

    /// <summary>The rise's batch has been applied.</summary>
    /// <param name="isCurrent">False in a replay, which may show the failure of an earlier release.</param>
    internal void Finish(VersionRise rise, ReleaseLedger ledger, bool isCurrent)
    {
        (int version, ulong index) = (rise.Context.ApplicationVersion, rise.Context.Index);
        if (rise.Failure is not { } failure)
        {
            group.Report(LogEvent.ReleaseChanged, $"application version {version} from index {index} on");
            return;
        }

        ledger.UndoRaise(rise.PreviousVersion);
        if (isCurrent && version <= Declared)
        {
            _delayNs = long.Clamp(2 * _delayNs, DelayNsMin, DelayNsMax);
            _retryAtNs = group.Shard.Now + long.Max(_delayNs, WaitPerAttempt * (group.Shard.Now - _beganNs));
            (_stuckAt, _commandBytes, MayTry) = (rise.PreviousVersion, machine.CommandBytes, false);
            group.SetProblem(
                LogEvent.MigrationFailed,
                $"the group stays at application version {_stuckAt}, because it cannot enter version {version}. "
                + $"{failure} Deploy a release that corrects it, or correct the data with a command. The group then "
                + "tries again");
        }
    }

    /// <returns>True if another attempt has just become due.</returns>
    internal bool Step(ReleaseLedger ledger)
    {
        if (HasFailed && ledger.Version > _stuckAt && ledger.RaisedAt <= group.Frontiers.Applied)
        {
            (_stuckAt, _delayNs, MayTry) = (-1, 0, true);
            group.ClearProblem(LogEvent.MigrationFailed);
        }

        // Only a command can have corrected the data.
        bool isDue = !MayTry && machine.CommandBytes != _commandBytes && outbox.HasReached(_retryAtNs);
        MayTry |= isDue;
        return isDue;
    }
}
