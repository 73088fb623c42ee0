using System;
using System.Globalization;

namespace CoreEngine.Model.Guarantees;

/// <summary>The kinds of freshness, from weakest to strongest.</summary>
public enum RecencyKind : byte
{
    /// <summary>Nothing is promised, not even that updates arrive.</summary>
    None = 0,

    /// <summary>EO: updates arrive eventually, no bound.</summary>
    Eventual = 1,

    /// <summary>BS(K, δ): at most K versions and δ behind.</summary>
    Bounded = 2,

    /// <summary>The result was current when the call began, under the stated assumptions.</summary>
    Fresh = 3,
}

/// <summary>The assumptions of a fresh result in addition to a quorum. Fewer is stronger.</summary>
[Flags]
public enum FreshAssumptions : byte
{
    /// <summary>A quorum confirmed after the call began.</summary>
    None = 0,

    /// <summary>A lease: clocks run at nearly the same rate.</summary>
    ClockRate = 1,

    /// <summary>An interval clock: the distance to true time is bounded.</summary>
    ClockError = 2,

    /// <summary>Replicas keep a promise not to acknowledge without the reader.</summary>
    Promise = 4,

    /// <summary>All of them.</summary>
    All = ClockRate | ClockError | Promise,
}

/// <summary>The freshness component of a <see cref="Guarantee"/>.</summary>
/// <remarks>The default value promises nothing.</remarks>
public readonly record struct Recency
{
    /// <summary>No bound on the lag in versions.</summary>
    public const uint AnyVersions = uint.MaxValue;

    /// <summary>No bound on the lag in time.</summary>
    public const ulong AnyAge = ulong.MaxValue;

    private Recency(RecencyKind kind, uint versions, ulong ageNs, FreshAssumptions assumptions)
    {
        Kind = kind;
        VersionsMax = versions;
        AgeNsMax = ageNs;
        Assumptions = assumptions;
    }

    /// <summary>Eventual consistency.</summary>
    public static Recency Eventual { get; } = new(RecencyKind.Eventual, 0, 0, FreshAssumptions.None);

    /// <summary>The kind of freshness.</summary>
    public RecencyKind Kind { get; }

    /// <summary>The maximum lag in versions. Zero unless the kind is Bounded.</summary>
    public uint VersionsMax { get; }

    /// <summary>The maximum lag in nanoseconds. Zero unless the kind is Bounded.</summary>
    public ulong AgeNsMax { get; }

    /// <summary>The assumptions behind the freshness. None unless the kind is Fresh.</summary>
    public FreshAssumptions Assumptions { get; }

    /// <summary>Creates a staleness bound. Returns <see cref="Eventual"/> if both arguments are unlimited.</summary>
    /// <param name="versions">The maximum lag in versions, or <see cref="AnyVersions"/>.</param>
    /// <param name="ageNs">The maximum lag in nanoseconds, or <see cref="AnyAge"/>.</param>
    public static Recency Bounded(uint versions, ulong ageNs) =>
        versions == AnyVersions && ageNs == AnyAge
            ? Eventual
            : new(RecencyKind.Bounded, versions, ageNs, FreshAssumptions.None);

    /// <summary>Creates a guarantee that the result is current under the given assumptions.</summary>
    public static Recency Fresh(FreshAssumptions assumptions)
    {
        if ((assumptions & ~FreshAssumptions.All) != 0)
        {
            throw new ArgumentOutOfRangeException(nameof(assumptions));
        }

        return new(RecencyKind.Fresh, 0, 0, assumptions);
    }

    /// <summary>Returns the strongest freshness that both provide.</summary>
    public Recency Meet(Recency other)
    {
        if (Kind != other.Kind)
        {
            return Kind < other.Kind ? this : other;
        }

        return Kind switch
        {
            RecencyKind.Bounded =>
                Bounded(uint.Max(VersionsMax, other.VersionsMax), ulong.Max(AgeNsMax, other.AgeNsMax)),
            RecencyKind.Fresh => Fresh(Assumptions | other.Assumptions),
            _ => this,
        };
    }

    /// <summary>True when this promises all that <paramref name="other"/> promises.</summary>
    public bool IsAtLeast(Recency other)
    {
        if (Kind != other.Kind)
        {
            return Kind > other.Kind;
        }

        return VersionsMax <= other.VersionsMax
            && AgeNsMax <= other.AgeNsMax
            && (Assumptions & ~other.Assumptions) == 0;
    }

    /// <summary>None, EO, BS(K=2, δ=150ms) or Fresh(quorum).</summary>
    public override string ToString() => Kind switch
    {
        RecencyKind.None => "None",
        RecencyKind.Eventual => "EO",
        RecencyKind.Bounded => BoundedWord(),
        _ => $"Fresh({AssumptionsWord()})",
    };

    /// <summary>Rebuilds a value from its fields, without validation.</summary>
    internal static Recency Unpack(RecencyKind kind, uint versions, ulong ageNs, FreshAssumptions assumptions) =>
        new(kind, versions, ageNs, assumptions);

    private string BoundedWord()
    {
        string age = string.Create(CultureInfo.InvariantCulture, $"δ={AgeNsMax / 1e6:0.######}ms");
        string versions = string.Create(CultureInfo.InvariantCulture, $"K={VersionsMax}");
        if (VersionsMax == AnyVersions)
        {
            return $"BS({age})";
        }

        return AgeNsMax == AnyAge ? $"BS({versions})" : $"BS({versions}, {age})";
    }

    private string AssumptionsWord()
    {
        if (Assumptions == FreshAssumptions.None)
        {
            return "quorum";
        }

        string lease = Assumptions.HasFlag(FreshAssumptions.ClockRate) ? "+lease" : string.Empty;
        string interval = Assumptions.HasFlag(FreshAssumptions.ClockError) ? "+TT" : string.Empty;
        string promise = Assumptions.HasFlag(FreshAssumptions.Promise) ? "+promise" : string.Empty;
        return $"{lease}{interval}{promise}"[1..];
    }
}
