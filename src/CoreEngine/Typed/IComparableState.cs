using System.Threading;

namespace CoreEngine.Typed;

/// <summary>A snapshot view that can also hash its state, so that replicas can compare theirs.</summary>
/// <remarks>The engine calls either <see cref="Hash"/> or <see cref="ISnapshot.WriteAsync"/>, on a worker while later
/// commands are applied, and then disposes the view.</remarks>
internal interface IComparableState : ISnapshot
{
    StateSummary Hash(CancellationToken cancellationToken);
}

/// <param name="Hash">Equal for equal states, in every process and in all compatible releases.</param>
/// <param name="Bytes">About how much was hashed. Larger states are compared less often.</param>
/// <param name="Format">Only hashes of the same format are compared. It depends on the number of state migrations,
/// the initial values and the kind of serializer.</param>
/// <param name="IsConclusive">False if equal states may hash differently, as with the application's serializer.</param>
/// <param name="IsOfBytes">It is the hash of what the application's serializer wrote.</param>
internal readonly record struct StateSummary(
    ulong Hash, long Bytes, int Format = 0, bool IsConclusive = true, bool IsOfBytes = false);
