using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Releases;

/// <summary>What the ledger knows of one replica.</summary>
/// <param name="Index">The index of its latest announcement.</param>
/// <param name="ChangedAt">The index at which it last announced another build; 0 if it never has.</param>
/// <param name="Report">Its state at the latest comparison, once it has reported.</param>
internal sealed record LedgerMember(uint Replica, Release Release, ulong Index, ulong ChangedAt, StateReport? Report);

/// <summary>The releases that a group's members run, its application version and the latest comparison of states.
/// </summary>
/// <remarks>In strict mode it is a function of the committed log, and part of each snapshot. Before that, snapshots
/// must equal those of 0.2.0, so announcements are kept in memory only and are discarded on activation.</remarks>
internal sealed class ReleaseLedger
{
    private const ulong FormatVersion = 1;
    private const ulong FormatWithSecret = 2;
    private const ulong FormatWithSkips = 3;

    /// <summary>Added to any of these if members describe their rows.</summary>
    private const ulong RowsFlag = 8;

    /// <summary>Beyond this count, former members are dropped, oldest announcement first.</summary>
    private const int MembersMax = Limits.ReplicasMax;

    private readonly List<LedgerMember> _members = [];

    /// <summary>No member runs 0.2.0, so every later command is applied whole or not at all.</summary>
    internal bool IsStrict { get; private set; }

    /// <summary>The state is older than strict mode, and no comparison has shown it to be equal everywhere.</summary>
    internal bool IsUnverified { get; private set; }

    /// <summary>The application version. It never decreases.</summary>
    internal int Version { get; private set; }

    /// <summary>The index of the last entry that raised the version, or that an operator skipped.</summary>
    internal ulong RaisedAt { get; private set; }

    /// <summary>The index of the latest comparison; 0 before the first.</summary>
    internal ulong ComparedAt { get; private set; }

    /// <summary>The highest <see cref="LedgerMember.ChangedAt"/> so far.</summary>
    internal ulong ChangedAt { get; private set; }

    /// <summary>Snapshots omit the cached replies of entries up to this index. At most <see cref="ChangedAt"/>.
    /// </summary>
    internal ulong RepliesKeptAfter { get; private set; }

    /// <summary>Snapshots sort dictionaries and sets. Until that is needed, they keep the order of insertion.</summary>
    internal bool IsSorted { get; private set; }

    /// <summary>The first command shape that was announced in strict mode.</summary>
    internal byte[] Baseline { get; private set; } = [];

    /// <summary>The key of the commands' random values. Null until it is set, and never changed after that.</summary>
    internal byte[]? Secret { get; private set; }

    /// <summary>Empty unless there is a <see cref="Secret"/>.</summary>
    internal SkipLedger Skips { get; private init; } = new();

    /// <summary>In the order of their announcements.</summary>
    internal IReadOnlyList<LedgerMember> Members => _members;

    /// <summary>No replica has announced itself yet, or the latest announcement of one is from 0.3.0.</summary>
    internal bool MayHaveOldEngine => _members is [] || _members.Exists(static member => !member.Release.IsTagged);

    private ulong Format => Secret is null ? FormatVersion : Skips.IsEmpty ? FormatWithSecret : FormatWithSkips;

    private bool HasRows => _members.Exists(static member => member.Release.Rows is not []);

    private bool CanOmitReplies => IsStrict && RepliesKeptAfter < ChangedAt;

    private bool CanSort => IsStrict && !IsSorted;

    /// <returns>Null if the section is malformed. An empty one gives a ledger that is not strict.</returns>
    internal static ReleaseLedger? Read(ReadOnlySpan<byte> section)
    {
        if (section.IsEmpty)
        {
            return new();
        }

        var reader = new FieldReader(section);
        ulong format = reader.Number();
        bool hasRows = (format & RowsFlag) != 0;
        format &= ~RowsFlag;
        var ledger = new ReleaseLedger
        {
            IsStrict = true,
            IsUnverified = reader.Flag(),
            IsSorted = reader.Flag(),
            Version = (int)reader.Number(int.MaxValue),
            RaisedAt = reader.Number(),
            ComparedAt = reader.Number(),
            ChangedAt = reader.Number(),
            RepliesKeptAfter = reader.Number(),
            Baseline = reader.Bytes(Release.ShapeBytesMax).ToArray(),
            Secret = format >= FormatWithSecret ? reader.Fixed(ReleaseEntry.SecretBytes).ToArray() : null,
            Skips = format == FormatWithSkips ? SkipLedger.Read(ref reader) : new(),
        };
        for (ulong left = reader.Number(MembersMax); left > 0 && reader.IsValid; left--)
        {
            ledger._members.Add(new(
                (uint)reader.Number(uint.MaxValue),
                Release.Read(ref reader, hasRows),
                reader.Number(),
                reader.Number(),
                reader.Flag() ? StateReport.Read(ref reader) : null));
        }

        return format == ledger.Format && hasRows == ledger.HasRows && reader.IsComplete ? ledger : null;
    }

    internal LedgerMember? Find(uint replica) => PositionOf(replica) is >= 0 and int at ? _members[at] : null;

    /// <summary>HotStuff: whether the latest announcement of each of these members says that it can keep a secret.
    /// </summary>
    internal bool SupportsSecrets(uint[] current) =>
        current is not [] && Array.TrueForAll(current, replica => Find(replica)?.Release.SupportsSecrets == true);

    /// <summary>Announces a later engine for a former member that ran 0.3.0, if all current ones have announced one.
    /// If it returns, it finds another boot ID there and announces itself again.</summary>
    internal ReleaseEntry? FindRetirement(uint[] current) =>
        IsStrict && current is not [] && Array.TrueForAll(current, replica => Find(replica)?.Release.IsTagged == true)
        && _members.Find(static member => !member.Release.IsTagged) is { Release: var old } former
            ? new(ReleaseAction.Announce, former.Replica, former.Index)
            {
                Release = old with { BootId = ~old.BootId, Build = Release.Tag(old.Build) },
            }
            : null;

    /// <summary>The next step that could make differing snapshots equal, or null if none is left.</summary>
    /// <param name="isDeploying">Members run different releases, so their replies are the likelier cause.</param>
    internal ReleaseAction? SnapshotRemedy(bool isDeploying) =>
        CanOmitReplies && (isDeploying || !CanSort) ? ReleaseAction.OmitReplies : CanSort ? ReleaseAction.Sort : null;

    /// <summary>Whether an entry has an effect. Several members may propose the same thing at once.</summary>
    internal bool Accepts(ReleaseEntry entry) => entry.Action switch
    {
        ReleaseAction.Activate => !IsStrict,
        ReleaseAction.Raise => IsStrict && entry.Basis == RaisedAt && entry.Value > Version,
        ReleaseAction.Compare => IsStrict && entry.Basis == ComparedAt,
        ReleaseAction.Report => entry.Basis == ComparedAt && ComparedAt != 0 && Find(entry.Replica) is { Report: null },
        ReleaseAction.OmitReplies => CanOmitReplies,
        ReleaseAction.Sort => CanSort,
        ReleaseAction.SetSecret => IsStrict && Secret is null,
        ReleaseAction.EndSkip => entry.Basis == Skips.From && Skips.From != 0,
        _ => true,
    };

    /// <summary>Executes an entry that <see cref="Accepts"/> allows.</summary>
    internal void Execute(ReleaseEntry entry, ulong index)
    {
        Invariant.Holds(Accepts(entry));
        switch (entry.Action)
        {
            case ReleaseAction.Announce:
                Announce(entry.Replica, entry.Release!, index);
                break;
            case ReleaseAction.Activate:
                (IsStrict, IsUnverified) = (true, entry.Value != 0);
                ChangedAt = IsUnverified ? index : 0;
                _members.Clear();
                break;
            case ReleaseAction.Raise:
                (Version, RaisedAt) = (entry.Value, index);
                break;
            case ReleaseAction.Compare:
                ComparedAt = index;
                for (int i = 0; i < _members.Count; i++)
                {
                    _members[i] = _members[i] with { Report = null };
                }

                break;
            case ReleaseAction.OmitReplies:
                RepliesKeptAfter = ChangedAt;
                break;
            case ReleaseAction.Sort:
                IsSorted = true;
                break;
            case ReleaseAction.SetSecret:
                Secret = entry.Secret;
                break;
            case ReleaseAction.EndSkip:
                Skips.End(entry.Alarm);
                break;
            case ReleaseAction.ResumeAlarm:
                Skips.Resume(entry.Basis);
                break;
            case ReleaseAction.Report:
                _members[PositionOf(entry.Replica)] = Find(entry.Replica)! with { Report = entry.Report };
                IsUnverified &= !IsUnanimous(entry.Report!, entry.Value);
                break;
        }
    }

    /// <summary>Leaves the version as it is, and outdates the other entries that would raise it.</summary>
    internal void SkipRaise(ulong index) => RaisedAt = index;

    /// <summary>The entry that was executed last has failed to raise the version, on every replica.</summary>
    internal void UndoRaise(int previousVersion) => Version = previousVersion;

    /// <summary>Returns the snapshot section, which is identical on all replicas and empty before strict mode.
    /// </summary>
    internal ReadOnlyMemory<byte> Capture()
    {
        if (!IsStrict)
        {
            return default;
        }

        var target = new ByteBuffer();
        ReadOnlySpan<ulong> fields =
        [
            Format | (HasRows ? RowsFlag : 0), IsUnverified ? 1UL : 0, IsSorted ? 1UL : 0, (ulong)Version, RaisedAt,
            ComparedAt, ChangedAt, RepliesKeptAfter,
        ];
        foreach (ulong field in fields)
        {
            target.Varint(field);
        }

        target.Bytes(Baseline);
        target.Raw(Secret);
        if (!Skips.IsEmpty)
        {
            Skips.Write(target);
        }

        target.Varint((ulong)_members.Count);
        foreach (LedgerMember member in _members)
        {
            target.Varint(member.Replica);
            member.Release.Write(target, HasRows);
            target.Varint(member.Index);
            target.Varint(member.ChangedAt);
            target.Varint(member.Report is null ? 0 : 1UL);
            member.Report?.Write(target);
        }

        return target.Memory;
    }

    private void Announce(uint replica, Release release, ulong index)
    {
        LedgerMember? before = Find(replica);
        ulong changedAt = before is null ? 0 : before.Release.Build == release.Build ? before.ChangedAt : index;
        if (before is not null || _members.Count == MembersMax)
        {
            _members.RemoveAt(before is null ? 0 : PositionOf(replica));
        }

        _members.Add(new(replica, release, index, changedAt, before?.Report));
        Skips.Suspect(release.Build);
        ChangedAt = ulong.Max(ChangedAt, changedAt);
        Baseline = IsStrict && Baseline.Length == 0 ? release.Shape : Baseline;
    }

    private bool IsUnanimous(StateReport report, int members)
    {
        int equal = 0;
        foreach (LedgerMember member in _members)
        {
            if (member.Report?.DiffersFrom(report) == true)
            {
                return false;
            }

            equal += member.Report is null ? 0 : 1;
        }

        return equal >= members;
    }

    /// <remarks>A comparison asks in every turn, so this allocates no closure.</remarks>
    private int PositionOf(uint replica)
    {
        int at = _members.Count - 1;
        while (at >= 0 && _members[at].Replica != replica)
        {
            at--;
        }

        return at;
    }
}
