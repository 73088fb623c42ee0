using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;

namespace CoreEngine.Shards;

/// <summary>Opens an engine, and falls back to the portable ring if io_uring fails at any step.</summary>
/// <remarks>Each thread needs its own kernel ring, so a successful probe does not guarantee the shard one.</remarks>
internal static class EngineStartup
{
    internal static async Task<EngineHost> OpenAsync(EngineOptions options, CancellationToken cancellationToken)
    {
        try
        {
            return await OpenOnceAsync(options, cancellationToken).ConfigureAwait(false);
        }
        catch (EngineOpenException error) when (error.InnerException is UringUnavailableException cause
            && options is { DiskRing: DiskRing.Auto, PeerTransport: not PeerTransport.IoUring })
        {
            EngineOptions portable = options with { UringFailure = cause.Message };
            return await OpenOnceAsync(portable, cancellationToken).ConfigureAwait(false);
        }
    }

    private static async Task<EngineHost> OpenOnceAsync(EngineOptions options, CancellationToken cancellationToken)
    {
        EngineHost host = await Task.Run(() => EngineHost.Open(options), cancellationToken).ConfigureAwait(false);
        foreach (EngineShard shard in host.Shards.ToArray())
        {
            var attached = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            shard.Loop.Post(() =>
            {
                (shard.Loop.Shard.Ring as UringIoRing)?.AttachThread();
                shard.Loop.Shard.Ring.Submit();
                attached.SetResult();
            });
            _ = await Task.WhenAny(attached.Task, shard.Stopped).ConfigureAwait(false);
            if (shard.Loop.Fault?.Cause is UringUnavailableException cause)
            {
                await host.DisposeAsync().ConfigureAwait(false);
                throw new EngineOpenException(
                    $"replica {options.Replica} cannot open {options.Directory}: {cause.Message} Raise the limit of "
                    + "locked memory (ulimit -l), or set DiskRing and PeerTransport to Auto",
                    cause);
            }
        }

        return host;
    }
}
