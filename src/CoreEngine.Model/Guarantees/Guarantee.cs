using System;

namespace CoreEngine.Model.Guarantees;

/// <summary>The consistency of a result: scope, order, visibility, recency, idempotence and authentication.</summary>
/// <remarks>Guarantees form a lattice whose least element is <see cref="Bottom"/>, the default. Durability is
/// described separately by <see cref="Contract"/>.</remarks>
public readonly record struct Guarantee
{
    private const Order WriteOrder = Order.MonotonicWrites | Order.WritesFollowReads;

    // Flattened, widest field first, to keep receipts small. The properties rebuild the components.
    private readonly ulong _ageNs;
    private readonly ulong _epoch;
    private readonly uint _versions;
    private readonly uint _retentionSeconds;
    private readonly Scope _scope;
    private readonly Order _order;
    private readonly Visibility _visibility;
    private readonly RecencyKind _recency;
    private readonly FreshAssumptions _assumptions;
    private readonly KeySpaces _keys;
    private readonly AuthKind _auth;

    /// <summary>Creates a guarantee from its six components.</summary>
    /// <exception cref="ArgumentOutOfRangeException">A component is undefined, or the order lacks a flag that it
    /// implies.</exception>
    public Guarantee(
        Scope scope, Order order, Visibility visibility, Recency recency, Idempotence idempotence, Auth auth)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((byte)scope, (byte)Scope.Global, nameof(scope));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            (byte)visibility, (byte)Visibility.Serializable, nameof(visibility));
        if (!order.IsClosed())
        {
            throw new ArgumentOutOfRangeException(nameof(order), order, "the order lacks a flag that it implies");
        }

        _scope = scope;
        _order = order;
        _visibility = visibility;
        _recency = recency.Kind;
        _versions = recency.VersionsMax;
        _ageNs = recency.AgeNsMax;
        _assumptions = recency.Assumptions;
        _keys = idempotence.Keys;
        _retentionSeconds = idempotence.RetentionSeconds;
        _auth = auth.Kind;
        _epoch = auth.Epoch;
    }

    /// <summary>The weakest guarantee, which promises nothing.</summary>
    public static Guarantee Bottom => default;

    /// <summary>The strongest guarantee in every component.</summary>
    internal static Guarantee Top { get; } = new(
        Scope.Global,
        Order.StrictSerializable,
        Visibility.Serializable,
        Recency.Fresh(FreshAssumptions.None),
        Idempotence.Idem(KeySpaces.All, Idempotence.Always),
        Auth.By(AuthKind.Cert));

    /// <summary>The guarantee of a committed proposal: strict serializability within one group.</summary>
    /// <remarks>It does not depend on clocks. Retries are not deduplicated, and the result is not signed.</remarks>
    internal static Guarantee CommittedLine { get; } = CommittedOnce(default);

    /// <summary>Returns <see cref="CommittedLine"/> with deduplication of retries.</summary>
    /// <param name="idempotence">How duplicates are detected, and for how long.</param>
    internal static Guarantee CommittedOnce(Idempotence idempotence) =>
        Committed(idempotence, isRepeat: false, isSigned: false);

    /// <summary>The guarantee of a committed proposal.</summary>
    /// <param name="isRepeat">The reply is that of an earlier call, so it can be of any age.</param>
    /// <param name="isSigned">A quorum signed the block before it committed.</param>
    internal static Guarantee Committed(Idempotence idempotence, bool isRepeat, bool isSigned) => new(
        Scope.Range,
        Order.StrictSerializable,
        Visibility.Serializable,
        isRepeat ? Recency.Eventual : Recency.Fresh(FreshAssumptions.None),
        idempotence,
        isSigned ? Auth.By(AuthKind.Cert) : default);

    /// <summary>The guarantee of a read confirmed by a quorum: strict serializability within one group.</summary>
    /// <remarks>The state includes every entry committed before the call (Raft thesis, 6.4).</remarks>
    internal static Guarantee LinearizableRead => CommittedLine;

    /// <summary>The guarantee of a local read: a committed prefix of the log, of any age.</summary>
    /// <remarks>It may lack the caller's writes, and may move backwards after a restart or on another
    /// replica.</remarks>
    internal static Guarantee LocalRead { get; } = OfRange(WriteOrder, Visibility.Serializable, Recency.Eventual);

    /// <summary>The guarantee of a read under the leader's lease.</summary>
    /// <remarks>It equals <see cref="LinearizableRead"/> as long as clock rates stay within the group's
    /// bound.</remarks>
    internal static Guarantee LeaseRead { get; } =
        OfRange(Order.StrictSerializable, Visibility.Serializable, Recency.Fresh(FreshAssumptions.ClockRate));

    /// <summary>The guarantee of a linearizable read of a single key.</summary>
    /// <remarks>A new leader can serve such a read if no undecided entry touches the key.</remarks>
    internal static Guarantee KeyRead { get; } = new(
        Scope.Object,
        Order.StrictSerializable,
        Visibility.Serializable,
        Recency.Fresh(FreshAssumptions.None),
        default,
        default);

    /// <summary>The guarantee of a read with a session token: causal consistency.</summary>
    /// <remarks>The state includes what the client wrote and read, but may lack other clients' later writes.</remarks>
    internal static Guarantee SessionRead { get; } = OfRange(Order.Causal, Visibility.Serializable, Recency.Eventual);

    /// <summary>The guarantee of a read at a fixed index: the same result on every replica, at any time.</summary>
    internal static Guarantee HistoryRead { get; } = OfRange(WriteOrder, Visibility.Serializable, default);

    /// <summary>Returns the guarantee of a read with bounded staleness.</summary>
    /// <param name="versions">The maximum lag in entries, or <see cref="Recency.AnyVersions"/>.</param>
    /// <param name="ageNs">The maximum lag in nanoseconds, or <see cref="Recency.AnyAge"/>.</param>
    internal static Guarantee StaleRead(uint versions, ulong ageNs) =>
        OfRange(WriteOrder, Visibility.Serializable, Recency.Bounded(versions, ageNs));

    /// <summary>The guarantee of an acknowledged document change.</summary>
    /// <remarks>Every replica eventually applies it atomically, after the changes that its replica had. A read without
    /// a token has the same guarantee.</remarks>
    internal static Guarantee DocumentWrite { get; } = OfRange(WriteOrder, Visibility.ReadAtomic, Recency.Eventual);

    /// <summary>The guarantee of a call that made several document changes, which become visible one by one.</summary>
    internal static Guarantee DocumentParts { get; } = OfRange(WriteOrder, Visibility.Fractured, Recency.Eventual);

    /// <summary>The guarantee of a document read with a token: causal consistency and atomic changes.</summary>
    internal static Guarantee DocumentSession { get; } = OfRange(Order.Causal, Visibility.ReadAtomic, Recency.Eventual);

    /// <summary>The guarantee of a document change ordered by consensus.</summary>
    /// <remarks>Ordered changes are strictly serializable and fresh among themselves. They may miss unordered changes,
    /// even acknowledged ones, so their visibility is only read atomic.</remarks>
    internal static Guarantee DocumentOrdered { get; } =
        OfRange(Order.StrictSerializable, Visibility.ReadAtomic, Recency.Fresh(FreshAssumptions.None));

    /// <summary>The part of the state that the guarantee covers.</summary>
    public Scope Scope => _scope;

    /// <summary>The order in which operations appear.</summary>
    public Order Order => _order;

    /// <summary>The isolation level.</summary>
    public Visibility Visibility => _visibility;

    /// <summary>The freshness of the result.</summary>
    public Recency Recency => Recency.Unpack(_recency, _versions, _ageNs, _assumptions);

    /// <summary>How retries are deduplicated.</summary>
    public Idempotence Idempotence => Idempotence.Idem(_keys, _retentionSeconds);

    /// <summary>How the result is authenticated.</summary>
    public Auth Auth => Auth.By(_auth, _epoch);

    /// <summary>Returns the strongest guarantee that both provide.</summary>
    public Guarantee Meet(in Guarantee other) => new(
        _scope < other._scope ? _scope : other._scope,
        _order & other._order,
        _visibility < other._visibility ? _visibility : other._visibility,
        Recency.Meet(other.Recency),
        Idempotence.Meet(other.Idempotence),
        Auth.Meet(other.Auth));

    /// <summary>Returns whether this guarantee implies the other in every component.</summary>
    public bool IsAtLeast(in Guarantee other) =>
        _scope >= other._scope
        && (other._order & ~_order) == 0
        && _visibility >= other._visibility
        && Recency.IsAtLeast(other.Recency)
        && Idempotence.IsAtLeast(other.Idempotence)
        && Auth.IsAtLeast(other.Auth);

    /// <summary>Formats the components, for example ⟨Range, SS, SER, Fresh(quorum), None, Unauth⟩.</summary>
    public override string ToString() =>
        $"⟨{_scope}, {_order.Word()}, {VisibilityWord()}, {Recency}, {Idempotence}, {Auth}⟩";

    private static Guarantee OfRange(Order order, Visibility visibility, Recency recency) =>
        new(Scope.Range, order, visibility, recency, default, default);

    private string VisibilityWord() => _visibility switch
    {
        Visibility.Fractured => "Fractured",
        Visibility.ReadCommitted => "RC",
        Visibility.ReadAtomic => "RA",
        Visibility.Snapshot => "SI",
        _ => "SER",
    };
}
