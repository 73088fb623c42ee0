using System;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Tests.Support;

/// <summary>Counts and echoes commands. Its snapshot has one byte per command, so a partial one loses some.</summary>
internal sealed class ScriptedMachine : IVersionedMachine, IKeyedMachine
{
    internal int Count { get; private set; }

    internal bool IsInline { get; init; }

    internal ulong Digest { get; init; }

    internal bool RepliesTwice { get; init; }

    /// <summary>Runs in every callback, with its name; in Apply once per entry.</summary>
    internal Action<string>? Hook { get; set; }

    /// <summary>Replaces the body of WriteAsync.</summary>
    internal Func<PipeWriter, CancellationToken, Task>? Write { get; set; }

    public bool InlineSafe => Call(nameof(InlineSafe), IsInline);

    public ulong StateDigest => Call(nameof(StateDigest), Digest);

    public ulong OldestVersion => Call(nameof(OldestVersion), 1UL);

    /// <summary>A hook that throws in one callback.</summary>
    internal static Action<string> ThrowIn(string callback) => name =>
    {
        if (name == callback)
        {
            throw new NotSupportedException($"{name} is broken");
        }
    };

    public IStateMachine ViewAsOf(ulong index) => Call(nameof(ViewAsOf), this);

    public bool MayTouch(ReadOnlySpan<byte> command, ulong key) => Call(nameof(MayTouch), false);

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        foreach (CommittedEntry entry in batch)
        {
            Count += Call(nameof(Apply), 1);
            replies.Reply(entry, entry.Command);
        }

        foreach (CommittedEntry entry in RepliesTwice ? batch : default)
        {
            replies.Reply(entry, entry.Command[..1]);
        }
    }

    public ISnapshot Capture() => new View(this, Call(nameof(Capture), Count));

    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        using var text = new StreamReader(reader.AsStream());
        Count = Call(nameof(RestoreAsync), (await text.ReadToEndAsync(cancellationToken)).Length);
    }

    private T Call<T>(string name, T result)
    {
        Hook?.Invoke(name);
        return result;
    }

    private sealed class View(ScriptedMachine machine, int count) : ISnapshot, IAsyncDisposable
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
        {
            if (machine.Write is { } write)
            {
                await write(writer, cancellationToken);
                return;
            }

            await using Stream stream = writer.AsStream();
            await stream.WriteAsync(new byte[count / 2], cancellationToken);
            machine.Hook?.Invoke(nameof(WriteAsync));
            await stream.WriteAsync(new byte[count - (count / 2)], cancellationToken);
        }

        public ValueTask DisposeAsync()
        {
            machine.Hook?.Invoke(nameof(DisposeAsync));
            return default;
        }
    }
}
