using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Apply;

/// <summary>A persistent state machine that can remove deleted data from its files.</summary>
internal interface IErasableDatabase
{
    /// <summary>Between two batches: removes deleted data, and the progress records before an index.</summary>
    /// <returns>False if a reader still needs old pages, so that it must be called again.</returns>
    /// <remarks>The contents stay the same, also if it throws.</remarks>
    ValueTask<bool> TryEraseAsync(ulong index, CancellationToken cancellationToken);
}
