using System;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Releases;
using CoreEngine.Snapshots;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Releases;

/// <summary>Announces this replica's release, proposes strict mode, the secret and higher versions once every member
/// is ready for them, and opens the gate for typed calls.</summary>
internal sealed class ReleaseNegotiation(
    GroupContext group, IReleasedMachine machine, CommandGate gate, ReleaseOutbox outbox, TableMove move,
    Func<ReleaseEntry, bool> mayPropose, Func<bool> acceptsSecret)
{
    private readonly ShardContext _shard = group.Shard;
    private readonly RowMachine? _rows = machine.Rows as RowMachine;
    private Release _own = Describe(group, machine, gate);
    private readonly Shape? _shape = Shape.Parse(gate.Shape);

    /// <summary>An announcement up to this index is from an earlier start, or precedes a rebuild.</summary>
    private ulong _announceAfter = group.Suffix.LastIndex;
    private Configuration? _configuration;
    private bool _isChanged;
    private int _rowVersion = -1;
    private long _openAtNs = long.MaxValue;
    private long _waitingSinceNs;

    /// <summary>The highest version that every member has announced; -1 if one has not announced itself.</summary>
    private int _commonVersion = -1;

    /// <summary>The applied index when <see cref="_starts"/> last changed. An announcement up to it may be from a
    /// member that has stopped since, to be rolled back. So each announces itself again before the version rises.
    /// </summary>
    /// <remarks>Replicas may differ in it. The one with the lowest sees every running member pass it.</remarks>
    private ulong _confirmAfter;
    private (uint Replica, uint BootId)[] _starts = [];

    /// <summary>Every other member has announced itself after <see cref="_confirmAfter"/>.</summary>
    private bool _areOthersRunning;

    /// <summary>Every member supports secrets, and the group has none yet.</summary>
    private bool _lacksSecret;

    /// <summary>The entry for a removed replica that ran 0.3.0, once no member does.</summary>
    private ReleaseEntry? _retirement;

    /// <summary>The replica has applied an announcement of its current start, and so all earlier entries.</summary>
    internal bool IsCaughtUp { get; private set; }

    /// <summary>The latest announcement in the ledger is that of this start.</summary>
    internal bool IsAnnounced { get; private set; }

    /// <summary>The members that have a state machine.</summary>
    internal uint[] Members { get; private set; } = [];

    /// <summary>Some member runs another build than this replica.</summary>
    internal bool IsMixed { get; private set; }

    internal FailedRises Rises { get; } = new(group, machine, outbox);

    internal Release Own => _own;

    /// <summary>The highest version that this replica lets the group enter.</summary>
    internal int Version => _own.Version;

    /// <summary>The leader is about to write the first transaction, after which only it runs OnVersionRaised.</summary>
    private bool IsBeginning => _rows is { HasBegun: false, Laggard: 0 };

    private bool NeedsSecret => _lacksSecret && acceptsSecret();

    /// <summary>The ledger's announcements or mode have changed.</summary>
    internal void LedgerChanged(ReleaseLedger ledger)
    {
        IsAnnounced = ledger.Find(_shard.Replica) is { } own
            && own.Release.BootId == _own.BootId && own.Index > _announceAfter
            && own.Release.Rows.Length == _own.Rows.Length;
        IsCaughtUp |= IsAnnounced;
        gate.Misreading = ledger.Members.Select(static it => it.Release.Shape)
            .Where(shape => !shape.AsSpan().SequenceEqual(_own.Shape) && _shape is not null)
            .Select(shape => EnumNumbers.FindChange(_shape, shape)).OfType<string>().FirstOrDefault();
        gate.SetWriter(WriterOf(ledger));
        gate.HasJsonContext = ledger.Members is [] ? gate.HasJsonContext : HasJsonContext(ledger);
        _isChanged = true;
        move.LedgerChanged();
        if ((ledger.Secret is not null && !group.Options.Protocol.HasFeatureLevels)
            || (IsAnnounced && machine is Apply.IErasableDatabase))
        {
            _shard.Log.RequireFeature(LogFormat.RevisedCommands);
        }
    }

    /// <summary>This start has computed another result than its build did before, as with another setting. It
    /// announces a build of its own, so that the group checks its results.</summary>
    internal void Distrust() => _own = _own with { Build = Describe(group, machine, gate).Build ^ (1UL << 31) };

    /// <summary>A new announcement tells the other members that the rebuild is over.</summary>
    internal void Rebuilt(ulong index) => _announceAfter = index;

    /// <summary>A paused replica announces nothing, unless its tables are why it has paused.</summary>
    internal void AnnounceIfMoving()
    {
        if (group.Pause is { } pause && move.TryHeal(pause) && !IsAnnounced
            && outbox.IsDue(ReleaseAction.Announce, ulong.MaxValue))
        {
            DescribeRows();
            outbox.Propose(new(ReleaseAction.Announce, _shard.Replica, Value: 1) { Release = _own });
        }
    }

    /// <summary>The version that a release must declare to have this replica's state. The ledger's only permits a
    /// transactional class's to rise, which it does once OnVersionRaised has succeeded.</summary>
    internal int VersionOfState(int entered) => _rows is { HasBegun: true } ? _rows.Version : entered;

    /// <summary>On a paused replica: tells the leaders that its release no longer limits what they write.</summary>
    internal void Withdraw(ReleaseLedger ledger)
    {
        if (_rows is { IsUnreadable: true } && !group.IsRebuilding && outbox.IsDue(ReleaseAction.Announce, 1UL << 62))
        {
            Release paused = _own with { Rows = [.. Release.Paused], Version = int.Min(Version, ledger.Version) };
            outbox.Propose(new(ReleaseAction.Announce, _shard.Replica) { Release = paused });
        }
    }

    /// <summary>Returns an index that a snapshot should cover, or 0. A later release may lack a table or a member that
    /// OnVersionRaised has emptied, and could then not replay the entries before.</summary>
    internal ulong TakeRise()
    {
        // A new group has two transactions by then, and no data.
        (int before, _rowVersion) = (_rowVersion, _rows?.Version ?? -1);
        return before >= 0 && _rowVersion > before && _rows!.Position > 2 ? group.Frontiers.Applied : 0;
    }

    /// <param name="hasData">Whether the group has had a command.</param>
    internal void Step(ReleaseLedger ledger, bool hasData)
    {
        if (_isChanged || _configuration != group.Configuration)
        {
            ReadMembers(ledger);
        }

        move.Step(IsAnnounced, hasData);
        if (!IsAnnounced)
        {
            Announce(ledger, _announceAfter);
        }

        RetryRise(ledger);
        bool isSettled = IsAnnounced && !RetireFormer() && Advance(ledger, hasData);
        if (gate.IsOpen)
        {
            return;
        }

        // A member that is down must not keep the calls waiting. All members of a new group are online.
        long graceNs = hasData || ledger.Members.Count >= Members.Length
            ? _shard.LeaderlessTimeoutNs
            : long.Max(_shard.LeaderlessTimeoutNs, _shard.ProposalTimeoutNs / 4);
        _openAtNs = IsCaughtUp ? long.Min(_openAtNs, _shard.Now + graceNs) : _openAtNs;
        if (ledger.Skips.From == 0 && (isSettled || (outbox.HasReached(_openAtNs) && !IsAdvancing(ledger, hasData))))
        {
            ReportLaggards(ledger);
            gate.Open();
            group.Control.ProposalsWaited(_waitingSinceNs == 0 ? _shard.Now : _waitingSinceNs);
        }
        else
        {
            ExpireWaiting();
        }
    }

    internal void EqualizeSnapshots(SnapshotAgreement agreement, ReleaseLedger ledger)
    {
        (agreement.HasMixedReleases, agreement.Remedy) = (IsMixed, ledger.SnapshotRemedy(IsMixed));
        if (agreement is { NeedsRemedy: true, Remedy: { } remedy } && outbox.IsDue(remedy, ledger.ChangedAt))
        {
            outbox.Propose(new(remedy, _shard.Replica));
        }
    }

    private static Release Describe(GroupContext group, IReleasedMachine machine, CommandGate gate)
    {
        byte[] shape = gate.Shape;
        if (shape.Length > Release.ShapeBytesMax)
        {
            group.SetProblem(
                LogEvent.CommandFailed,
                $"the description of the command type has {shape.Length} bytes and the limit is "
                + $"{Release.ShapeBytesMax}, so a new member or kind is not held back during a deployment");
            shape = [];
        }

        int version = int.Min(machine.Version, group.Options.MaxApplicationVersion ?? int.MaxValue);
        Release release = new(group.BootId, version, MachineBuild.Of(machine), shape);
        return group.Options.Protocol.HasFeatureLevels || group.EngineOptions.FeatureLevel < FeatureLevels.Secrets
            ? release
            : release.WithSecrets();
    }

    private void DescribeRows()
    {
        if (_rows is not null && _own.Rows is [] && group.Configuration.Level >= FeatureLevels.Secrets)
        {
            (_own, IsAnnounced) = (_own with { Rows = _rows.Schema.Own.ToBytes() }, false);
        }
    }

    /// <summary>Proposers fit their commands to every announced shape, so any current one describes them.</summary>
    /// <remarks>A removed replica's announcement is not the latest, and a faulty signer's is not the most common.
    /// </remarks>
    /// <returns>Empty if this release's shape is among them.</returns>
    private byte[] WriterOf(ReleaseLedger ledger)
    {
        byte[][] shapes = [.. ledger.Members.Select(static it => it.Release.Shape).Reverse()];
        int CountOf(byte[] shape) => shapes.Count(it => it.AsSpan().SequenceEqual(shape));
        return shapes is [] || CountOf(_own.Shape) > 0 ? []
            : group.Options.Protocol.HasFeatureLevels ? shapes[0]
            : shapes.MaxBy(CountOf)!;
    }

    /// <summary>A removed replica stays in the ledger, so it counts only if no other has announced a class.</summary>
    private bool HasJsonContext(ReleaseLedger ledger)
    {
        if (_shape is null or { MayBeOfJsonContext: true })
        {
            return false;
        }

        uint[] contexts =
        [
            .. from member in ledger.Members
               let shape = member.Release.Shape
               where !shape.AsSpan().SequenceEqual(_own.Shape) && Shape.Parse(shape) is { MayBeOfJsonContext: true }
               select member.Replica,
        ];
        return contexts.Length == ledger.Members.Count || contexts.Intersect(Members).Any();
    }

    private void ReadMembers(ReleaseLedger ledger)
    {
        (_configuration, _isChanged) = (group.Configuration, false);
        DescribeRows();
        Members =
        [
            .. from member in _configuration.Members.ToArray()
               where member.Kind != MemberKind.Witness
               select member.Replica,
        ];
        LedgerMember[] known = [.. Members.Select(ledger.Find).OfType<LedgerMember>()];
        _commonVersion = known.Length > 0 && known.Length == Members.Length
            ? known.Min(static member => member.Release.Version)
            : -1;
        TrackStarts(known);
        _retirement = ledger.FindRetirement(Members);
        _lacksSecret = ledger.Secret is null && (group.Options.Protocol.HasFeatureLevels
            ? _configuration.Level >= FeatureLevels.Secrets
            : ledger.SupportsSecrets(Members));
        move.ReadMembers(ledger, Members, _own.Build);
        _rows?.Members = known;
        _rows?.WantedVersion = int.Min(ledger.Version, _commonVersion);
        IsMixed = known.Any(member => member.Release.Build != _own.Build);
        gate.SetReaders(
            new(ledger.Baseline, [.. known.Select(static member => (member.Replica, member.Release.Shape))])
            {
                // Neither 0.6.0 nor an application's own serializer would match a retry in another spelling, and a
                // client compares a proof with its own bytes.
                Spelling = ledger.Secret is not null && group.Options.Keys is null
                    && Array.TrueForAll(known, static member => member.Release.Shape is not [])
                    ? Spelling.Preferred
                    : Spelling.Former,
            });
    }

    /// <summary>A member may have stopped since the last attempt, to be rolled back, so each announces itself again.
    /// </summary>
    private void RetryRise(ReleaseLedger ledger)
    {
        if (Rises.Step(ledger))
        {
            _confirmAfter = group.Frontiers.Applied;
            ReadMembers(ledger);
        }
    }

    private void TrackStarts(LedgerMember[] known)
    {
        (uint, uint)[] starts = [.. known.Select(static member => (member.Replica, member.Release.BootId))];
        if (!starts.SequenceEqual(_starts) || known.Length < Members.Length)
        {
            (_starts, _confirmAfter) = (starts, group.Frontiers.Applied);
        }

        _areOthersRunning = known.All(member => member.Replica == _shard.Replica || member.Index > _confirmAfter);
    }

    private void Announce(ReleaseLedger ledger, ulong after)
    {
        ulong key = (4 * after) + (_own.Rows is [] ? 0 : 2UL) + (ledger.IsStrict ? 1UL : 0);
        if (outbox.IsDue(ReleaseAction.Announce, key))
        {
            outbox.Propose(new(ReleaseAction.Announce, _shard.Replica) { Release = _own });
        }
    }

    private bool RetireFormer()
    {
        bool isPending = _retirement is not null && mayPropose(_retirement);
        if (isPending && outbox.IsDue(ReleaseAction.Announce, ~_retirement!.Basis))
        {
            outbox.Propose(_retirement);
        }

        return isPending;
    }

    /// <summary>Only a transaction may raise the version of tables.</summary>
    private bool MayRise(ReleaseLedger ledger) =>
        _commonVersion > ledger.Version && _rows is not { HasTables: true, HasBegun: false };

    /// <summary>Every member is ready for a step that has not been applied yet.</summary>
    private bool IsAdvancing(ReleaseLedger ledger, bool hasData) =>
        ledger.IsStrict
            ? !IsAnnounced || NeedsSecret
                || (MayRise(ledger) && (_areOthersRunning || !hasData) && Rises.MayTry)
        : group.Options.Protocol.HasFeatureLevels ? group.Configuration.Level >= FeatureLevels.Releases
        : _commonVersion >= 0;

    /// <returns>True if nothing more is expected to change.</returns>
    private bool Advance(ReleaseLedger ledger, bool hasData)
    {
        if (!IsAdvancing(ledger, hasData))
        {
            return ledger.IsStrict && _commonVersion >= 0 && !ConfirmVersion(ledger) && !AwaitsMigration(ledger);
        }

        if (!ledger.IsStrict && outbox.IsDue(ReleaseAction.Activate, 0))
        {
            outbox.Propose(new(ReleaseAction.Activate, _shard.Replica, Value: hasData ? 1 : 0));
        }
        else if (ledger.IsStrict && NeedsSecret)
        {
            // Before the version rises, because a migration may draw random values.
            ProposeSecret();
        }
        else if (ledger.IsStrict && !IsBeginning && outbox.IsDue(ReleaseAction.Raise, ledger.RaisedAt))
        {
            outbox.Propose(new(ReleaseAction.Raise, _shard.Replica, ledger.RaisedAt, _commonVersion));
        }

        return false;
    }

    private bool AwaitsMigration(ReleaseLedger ledger) =>
        IsBeginning || (_rows is { HasBegun: true } && _rows.Version < _rows.WantedVersion);

    /// <summary>Each member proposes its own, and the first in the log counts.</summary>
    private void ProposeSecret()
    {
        if (outbox.IsDue(ReleaseAction.SetSecret, 0))
        {
            byte[] secret = new byte[ReleaseEntry.SecretBytes];
            Ambient.FillRandom(secret);
            outbox.Propose(new(ReleaseAction.SetSecret, _shard.Replica) { Secret = secret });
        }
    }

    /// <returns>True if a higher version waits for the members to show that they are running.</returns>
    private bool ConfirmVersion(ReleaseLedger ledger)
    {
        bool isWaiting = MayRise(ledger);
        if (isWaiting && ledger.Find(_shard.Replica)!.Index <= _confirmAfter)
        {
            Announce(ledger, _confirmAfter);
        }

        return isWaiting && !Rises.HasFailed;
    }

    private void ReportLaggards(ReleaseLedger ledger)
    {
        if (ledger.Secret is null)
        {
            group.Report(
                LogEvent.ReleaseChanged,
                "a member is down or runs an older engine. Until all have been online with this one, generated IDs "
                + "can be predicted"
                + (ledger.IsStrict ? "" : ", commands are applied as in 0.2.0 and the application version stays 0"));
        }
    }

    /// <summary>Calls wait no longer here than they would in the proposal queue.</summary>
    private void ExpireWaiting()
    {
        _waitingSinceNs = !gate.HasWaiting ? 0 : _waitingSinceNs == 0 ? _shard.Now : _waitingSinceNs;
        Refusal obstacle = outbox.Obstacle;
        long limitNs = obstacle.Code is RefusalCode.None or RefusalCode.QueueFull or RefusalCode.UncommittedFull
            ? _shard.ProposalTimeoutNs
            : group.LeaderlessTimeoutNs;
        if (_waitingSinceNs != 0 && outbox.HasReached(_waitingSinceNs + limitNs))
        {
            _waitingSinceNs = 0;
            gate.Refuse(
                obstacle.Code == RefusalCode.None
                    ? new(RefusalCode.NotReached, group.Frontiers.Applied, group.Suffix.LastIndex)
                    : BootstrapWait.Annotate(group, obstacle),
                isFinal: false);
        }
    }
}
