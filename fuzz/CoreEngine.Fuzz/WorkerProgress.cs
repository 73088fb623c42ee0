using System;
using System.IO;
using System.IO.MemoryMappedFiles;

namespace CoreEngine.Fuzz;

/// <summary>A worker's counters and current input, in a mapped file that survives its crash.</summary>
internal sealed class WorkerProgress : IDisposable
{
    private const int AcceptedAt = 8;
    private const int LengthAt = 16;
    private const int InputAt = 24;

    private readonly MemoryMappedViewAccessor _view;

    internal WorkerProgress(string folder, Target target)
    {
        using var file = MemoryMappedFile.CreateFromFile(
            Path.Combine(folder, "progress"), FileMode.OpenOrCreate, null, InputAt + target.InputBytesMax);
        _view = file.CreateViewAccessor();
    }

    internal long Executions => _view.ReadInt64(0);

    internal long Accepted => _view.ReadInt64(AcceptedAt);

    internal void Start(ReadOnlySpan<byte> input)
    {
        _view.Write(0, Executions + 1);
        _view.Write(LengthAt, input.Length);
        _view.SafeMemoryMappedViewHandle.WriteSpan(InputAt, input);
    }

    internal void Accept() => _view.Write(AcceptedAt, Accepted + 1);

    internal byte[] ReadLastInput()
    {
        byte[] input = new byte[_view.ReadInt32(LengthAt)];
        _view.SafeMemoryMappedViewHandle.ReadSpan(InputAt, input.AsSpan());
        return input;
    }

    public void Dispose() => _view.Dispose();
}
