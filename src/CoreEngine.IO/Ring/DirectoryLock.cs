using System;
using System.IO;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.IO.Ring;

/// <summary>An exclusive lock on a data directory, which the system releases when the process exits.</summary>
internal sealed class DirectoryLock : IDisposable
{
    /// <summary>Never deleted, because two processes could then lock different files with this name.</summary>
    internal const string FileName = "LOCK";

    private readonly SafeFileHandle _file;

    private DirectoryLock(SafeFileHandle file) => _file = file;

    /// <summary>Takes the lock.</summary>
    /// <exception cref="IOException">Another process holds it, or the directory is missing or not writable.</exception>
    internal static DirectoryLock Acquire(string directory)
    {
        RingDirectory.RequirePlatform();
        string path = Path.Combine(directory, FileName);
        var taken = new DirectoryLock(Open(directory, path));
        if (taken.TryFlock(NativeMethods.LockExclusive | NativeMethods.LockNonBlocking))
        {
            return taken;
        }

        int errno = SystemErrors.Last();
        taken.Dispose();
        throw errno == Errno.WouldBlock ? InUse(directory) : new($"Cannot lock {path} ({Errno.Text(errno)}).");
    }

    /// <summary>Keeps engines out of a directory while it is read. It creates and writes nothing.</summary>
    /// <param name="remedy">Ends the message if an engine has the directory.</param>
    /// <returns>Null if there is no lock file, as in some copies.</returns>
    /// <exception cref="IOException">An engine has the directory.</exception>
    internal static DirectoryLock? AcquireToRead(string directory, string remedy)
    {
        string path = Path.Combine(directory, FileName);
        DirectoryLock? taken;
        try
        {
            taken = File.Exists(path) ? new(File.OpenHandle(path)) : null;
        }
        catch (IOException error) when (SystemErrors.ToErrno(error) == Errno.WouldBlock)
        {
            throw InUse(directory, remedy);
        }

        // A file system without locks cannot have a running engine.
        if (taken?.TryFlock(NativeMethods.LockShared | NativeMethods.LockNonBlocking) == false
            && SystemErrors.Last() == Errno.WouldBlock)
        {
            taken.Dispose();
            throw InUse(directory, remedy);
        }

        return taken;
    }

    /// <summary>Releases the lock. May be called twice.</summary>
    public void Dispose()
    {
        // Unlock, not only close: a child that forks at this moment holds the descriptor until its exec.
        _ = _file.IsClosed || TryFlock(NativeMethods.LockRelease);
        _file.Dispose();
    }

    private static SafeFileHandle Open(string directory, string path)
    {
        try
        {
            PrivateFiles.CreateIfMissing(path);
            return File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            int errno = SystemErrors.ToErrno(error);
            throw errno == Errno.WouldBlock ? InUse(directory) : new(
                $"Cannot open {path} ({Errno.Text(errno)}). "
                + "Create the directory with 'coreengine format' and let this user write to it.");
        }
    }

    private static IOException InUse(string directory, string remedy = "Stop that process first.") => new(
        $"The directory {directory} is in use by another process or engine (its LOCK file is held). {remedy}");

    /// <summary>Windows enforces FileShare.None. Elsewhere .NET's lock is optional and ignores errors.</summary>
    private bool TryFlock(int operation) =>
        OperatingSystem.IsWindows() || NativeMethods.FLock((int)_file.DangerousGetHandle(), operation) == 0;
}
