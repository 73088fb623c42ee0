using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.IO.Pipes;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Locking;

/// <summary>A program and all its descendants, including those that detach. Use one per process.</summary>
internal sealed class ProcessTree : IDisposable
{
    /// <summary>Kills the program's process group if its input ends early, as when this process is killed.</summary>
    private const string Guard = """
        { read -r group && ! read -r done && kill -s KILL -- "-$group"; } <"/proc/self/fd/$1" >/dev/null 2>&1
        """;

    /// <summary>The rounds of SIGKILL, at least 10 ms apart, after which a process counts as unstoppable.</summary>
    private const int KillsMax = 200;

    private readonly AnonymousPipeServerStream _guard = new(PipeDirection.Out, HandleInheritability.Inheritable);
    private readonly TaskCompletionSource<int> _exited = new();

    /// <summary>Children that are not the program's: the guard, and any that a shell started before its exec.</summary>
    private readonly HashSet<int> _others;
    private readonly int _program;

    /// <exception cref="System.ComponentModel.Win32Exception">The program cannot be started.</exception>
    internal ProcessTree(Invocation program)
    {
        Posix.AdoptDescendants();
        _ = Posix.Spawn(new(["/bin/sh", "-c", Guard, "coreengine-lock-guard", _guard.GetClientHandleAsString()], []));
        _guard.DisposeLocalCopyOfClientHandle();
        _others = [.. Descendants([])];
        _program = Posix.Spawn(program);
        TellGuard(_program.ToString(CultureInfo.InvariantCulture));
        new Thread(Reap) { IsBackground = true }.Start();
    }

    /// <summary>The program's exit code, or 128 plus the signal that ended it.</summary>
    internal Task<int> Exited => _exited.Task;

    public void Dispose() => _guard.Dispose();

    /// <summary>Signals the program's process group, as a terminal would.</summary>
    internal void Signal(int signal) => _ = Posix.Send(-_program, signal);

    /// <summary>Sends SIGTERM to every process, and SIGKILL after a time. Blocks until all have ended.</summary>
    /// <param name="mayRun">Called repeatedly: whether the processes may run any longer.</param>
    /// <returns>The processes that outlast SIGKILL, such as those of another user.</returns>
    internal List<int> Stop(Func<bool> mayRun)
    {
        // First the group, because finding the others takes a while.
        Signal(mayRun() ? Posix.Terminate : Posix.Kill);
        bool isFirst = true;
        List<int> left;
        for (int kills = 0; (left = Descendants(_others)).Count > 0 && kills < KillsMax;)
        {
            if (!mayRun())
            {
                kills++;
                left.ForEach(static process => _ = Posix.Send(process, Posix.Kill));
            }
            else if (isFirst)
            {
                left.FindAll(process => Describe(process)?.Group != _program)
                    .ForEach(static process => _ = Posix.Send(process, Posix.Terminate));
            }

            isFirst = false;
            Thread.Sleep(10);
        }

        TellGuard("done");
        return left;
    }

    /// <summary>This process's descendants, without some subtrees. Zombies count until they are reaped.</summary>
    private static List<int> Descendants(HashSet<int> except)
    {
        ILookup<int?, int> children = Directory.EnumerateDirectories("/proc")
            .Select(static path => int.TryParse(Path.GetFileName(path), out int process) ? process : 0)
            .Where(process => process != 0 && !except.Contains(process))
            .ToLookup(static process => Describe(process)?.Parent);
        List<int> found = [.. children[Environment.ProcessId]];
        for (int next = 0; next < found.Count; next++)
        {
            found.AddRange(children[found[next]]);
        }

        return found;
    }

    private static (int Parent, int Group)? Describe(int process)
    {
        try
        {
            // "pid (name) state parent group ...", where the name can contain anything.
            string stat = File.ReadAllText($"/proc/{process}/stat");
            return stat[(stat.LastIndexOf(')') + 1)..].Split(' ', 5) is [_, _, var parent, var group, _]
                ? (int.Parse(parent, CultureInfo.InvariantCulture), int.Parse(group, CultureInfo.InvariantCulture))
                : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // It has ended, or belongs to another user.
            return null;
        }
    }

    private void TellGuard(string line)
    {
        try
        {
            _guard.Write(Encoding.ASCII.GetBytes(line + "\n"));
        }
        catch (IOException error)
        {
            // Someone has killed the guard. This process still supervises the program.
            Debug.WriteLine(error);
        }
    }

    private void Reap()
    {
        while (Posix.WaitForChild() is (int process, int code))
        {
            if (process == _program)
            {
                _exited.TrySetResult(code);
            }
        }
    }
}
