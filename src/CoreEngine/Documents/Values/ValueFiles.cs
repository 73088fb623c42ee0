using System;
using System.Collections.Generic;
using System.IO;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Protocol.Crdt;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.Documents;

/// <summary>Owns the scratch files of one document, and decides what their failures mean. Thread-safe.</summary>
/// <remarks>A value that cannot be written stays in memory until it can, and the budget may refuse writes meanwhile.
/// One that cannot be read stops the document.</remarks>
internal sealed class ValueFiles(EngineOptions options, HeapBudget budget, DocumentIdentity document) : IDisposable
{
    /// <summary>A document, or the named documents of all shards, keep one such part of the budget in memory.</summary>
    private const int BudgetParts = 8;

    /// <summary>A state of this size is applied on a worker, so the shard does not wait for the file.</summary>
    private const long ResidentBytesMin = 8 * 1024 * 1024;
    private const long HeadroomBytes = 16 * 1024 * 1024;
    private const int PauseMs = 1000;
    private const int WarningMs = 60_000;

    private readonly Lock _gate = new();
    private readonly Dictionary<SafeFileHandle, FileStream> _open = [];
    private bool _isDisposed;
    private long _retryAtMs;
    private long _warnAtMs;

    /// <summary>Stops the document. Null while it is being loaded, which the exception ends.</summary>
    internal Action<EngineFault>? Stop { get; set; }

    internal ValuePlacement Placement => new(
        () => new ValueFile(this), long.Max(ResidentBytesMin, budget.Bytes / BudgetParts / options.Shards));

    /// <summary>No write has failed just now.</summary>
    internal bool MayWrite => HeapBudget.NowMs >= _retryAtMs;

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            foreach (SafeFileHandle handle in _open.Keys)
            {
                Close(handle);
            }
        }
    }

    internal SafeFileHandle Create()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            FileStream file = PrivateFiles.CreateScratch(options.Directory);
            _open.Add(file.SafeFileHandle, file);
            return file.SafeFileHandle;
        }
    }

    internal void Close(SafeFileHandle? handle)
    {
        lock (_gate)
        {
            if (handle is not null && _open.Remove(handle, out FileStream? file))
            {
                file.Dispose();
            }
        }
    }

    /// <summary>Whether a write has just failed. Throws if memory has no space for values either.</summary>
    internal bool IsPaused()
    {
        if (MayWrite)
        {
            return false;
        }

        if (!budget.Fits(HeadroomBytes, out _))
        {
            throw new IOException(
                $"Its values fit neither in memory nor in {options.Directory}. Free disk space there, and restart");
        }

        return true;
    }

    internal void WriteFailed(string cause)
    {
        _retryAtMs = HeapBudget.NowMs + PauseMs;
        if (HeapBudget.NowMs >= _warnAtMs)
        {
            _warnAtMs = HeapBudget.NowMs + WarningMs;
            options.Report(
                LogEvent.MemoryFilling,
                $"{document} keeps new values in memory, because its scratch file cannot be written: {cause}. Free "
                + $"disk space in {options.Directory}. Those values stay in memory until then");
        }
    }

    internal IOException ReadFailed(string cause)
    {
        var error = new IOException(
            $"A value of {document} cannot be read from its scratch file: {cause}. Check the disk and restart, which "
            + "writes that file again from the snapshot and the log");
        Stop?.Invoke(new EngineFault(error.Message, error));
        return error;
    }
}
