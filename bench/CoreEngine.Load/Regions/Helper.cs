using System;
using System.IO;
using System.IO.MemoryMappedFiles;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load.Regions;

/// <summary>A process of one of the C programs, and the 64-bit numbers that it shares with this process.</summary>
internal sealed class Helper : IDisposable
{
    private const int StateBytes = 4096;

    private readonly MemoryMappedFile _file;
    private readonly MemoryMappedViewAccessor _state;
    private readonly ChildProcess _process;

    /// <summary>Starts the program, and waits for its first line.</summary>
    /// <param name="program">What <see cref="Compile"/> returned.</param>
    /// <param name="stateFile">A new file for the shared numbers.</param>
    /// <param name="arguments">The program's further arguments.</param>
    internal Helper(string program, string stateFile, params string[] arguments)
    {
        _file = MemoryMappedFile.CreateFromFile(stateFile, FileMode.CreateNew, mapName: null, StateBytes);
        _state = _file.CreateViewAccessor();
        _process = ChildProcess.Spawn([program, stateFile, .. arguments]);
        if (_process.Process.StandardOutput.ReadLine() is null)
        {
            throw new IOException($"{Path.GetFileName(program)} did not start");
        }
    }

    internal long this[int index]
    {
        get => _state.ReadInt64(index * sizeof(long));
        set => _state.Write(index * sizeof(long), value);
    }

    /// <summary>Compiles an embedded source into a directory, and returns the program's path.</summary>
    internal static string Compile(string directory, string name, params string[] libraries)
    {
        string program = Path.Combine(directory, name);
        using (Stream source = typeof(Helper).Assembly.GetManifestResourceStream($"{name}.c")!)
        using (FileStream copy = File.Create($"{program}.c"))
        {
            source.CopyTo(copy);
        }

        Run(["cc", "-O2", "-Wall", "-Wextra", "-Werror", "-o", program, $"{program}.c", .. libraries]);
        return program;
    }

    /// <summary>Runs a system tool to its end.</summary>
    /// <exception cref="IOException">It failed.</exception>
    internal static void Run(params string[] command) => _ = ChildProcess.Run(command).RequireSuccess();

    public void Dispose()
    {
        _process.Dispose();
        _state.Dispose();
        _file.Dispose();
    }
}
