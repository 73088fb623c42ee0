using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Reflection.Emit;
using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;
using System.Reflection.PortableExecutable;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Reads the instructions of a library type's methods (ECMA-335, partition III).</summary>
internal static class CompiledCode
{
    private const byte TwoBytePrefix = 0xFE;

    private static readonly Dictionary<ushort, OperandType> Operands = typeof(OpCodes).GetFields()
        .Select(static it => (OpCode)it.GetValue(null))
        .ToDictionary(static it => unchecked((ushort)it.Value), static it => it.OperandType);

    /// <returns>Null if the compiler has no file with this code, as in an editor.</returns>
    [SuppressMessage("MicrosoftCodeAnalysisCorrectness", "RS1035", Justification = "the file is a compiler input")]
    internal static CompiledMethod[]? Of(INamedTypeSymbol type, Project project)
    {
        // The compiler keeps an assembly's metadata in memory, but not its method bodies.
        if (project.PathOf(type.ContainingAssembly) is not { } path || !File.Exists(path))
        {
            return null;
        }

        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        using var image = new PEReader(file);
        MetadataReader metadata = image.GetMetadataReader();
        if (metadata.GetGuid(metadata.GetModuleDefinition().Mvid)
            != type.ContainingModule.GetMetadata()?.GetModuleVersionId())
        {
            return null;
        }

        return
        [
            .. from method in type.OriginalDefinition.GetMembers().OfType<IMethodSymbol>()
               where method.MetadataToken != 0
               let handle = (MethodDefinitionHandle)MetadataTokens.EntityHandle(method.MetadataToken)
               let address = metadata.GetMethodDefinition(handle).RelativeVirtualAddress
               where address != 0
               select new CompiledMethod(method, Decode(image.GetMethodBody(address).GetILReader(), metadata)),
        ];
    }

    private static Instruction[] Decode(BlobReader body, MetadataReader metadata)
    {
        List<Instruction> all = [];
        while (body.RemainingBytes > 0)
        {
            byte first = body.ReadByte();
            ushort code = first == TwoBytePrefix ? (ushort)((first << 8) | body.ReadByte()) : first;
            BlobReader ahead = body;
            OperandType type = Operands[code];
            string? owner = type is OperandType.InlineField or OperandType.InlineMethod or OperandType.InlineType
                ? OwnerOf(MetadataTokens.EntityHandle(ahead.ReadInt32()), metadata)
                : null;
            all.Add(new((ILOpCode)code, ReadOperand(ref body, type, metadata), owner));
        }

        return [.. all.Where(static it => it.Code != ILOpCode.Nop)];
    }

    private static object? ReadOperand(ref BlobReader body, OperandType type, MetadataReader metadata) => type switch
    {
        OperandType.InlineNone => null,
        OperandType.ShortInlineI or OperandType.ShortInlineBrTarget => (int)body.ReadSByte(),
        OperandType.ShortInlineVar => (int)body.ReadByte(),
        OperandType.InlineVar => (int)body.ReadUInt16(),
        OperandType.InlineI8 => body.ReadInt64(),
        OperandType.ShortInlineR => (double)body.ReadSingle(),
        OperandType.InlineR => body.ReadDouble(),
        OperandType.InlineString => metadata.GetUserString((UserStringHandle)MetadataTokens.Handle(body.ReadInt32())),
        OperandType.InlineField or OperandType.InlineMethod =>
            NameOf(MetadataTokens.EntityHandle(body.ReadInt32()), metadata),
        OperandType.InlineSwitch => body.ReadBytes(sizeof(int) * body.ReadInt32()),
        _ => body.ReadInt32(),
    };

    /// <summary>The full name of a type, or of a member's type, without type arguments.</summary>
    private static string? OwnerOf(EntityHandle handle, MetadataReader metadata)
    {
        string Join(StringHandle space, StringHandle name) =>
            $"{metadata.GetString(space)}.{metadata.GetString(name).Split('`')[0]}";

        switch (handle.Kind)
        {
            case HandleKind.TypeReference:
                TypeReference foreign = metadata.GetTypeReference((TypeReferenceHandle)handle);
                return Join(foreign.Namespace, foreign.Name);
            case HandleKind.TypeDefinition:
                TypeDefinition own = metadata.GetTypeDefinition((TypeDefinitionHandle)handle);
                return Join(own.Namespace, own.Name);
            case HandleKind.TypeSpecification:
                BlobReader signature =
                    metadata.GetBlobReader(metadata.GetTypeSpecification((TypeSpecificationHandle)handle).Signature);
                return signature.ReadSignatureTypeCode() == SignatureTypeCode.GenericTypeInstance
                    && signature.ReadSignatureTypeCode() == SignatureTypeCode.TypeHandle
                    ? OwnerOf(signature.ReadTypeHandle(), metadata)
                    : null;
            case HandleKind.MethodDefinition:
                MethodDefinition method = metadata.GetMethodDefinition((MethodDefinitionHandle)handle);
                return OwnerOf(method.GetDeclaringType(), metadata);
            case HandleKind.MethodSpecification:
                return OwnerOf(metadata.GetMethodSpecification((MethodSpecificationHandle)handle).Method, metadata);
            case HandleKind.MemberReference:
                return OwnerOf(metadata.GetMemberReference((MemberReferenceHandle)handle).Parent, metadata);
            default:
                return null;
        }
    }

    private static string NameOf(EntityHandle member, MetadataReader metadata) => member.Kind switch
    {
        HandleKind.FieldDefinition =>
            metadata.GetString(metadata.GetFieldDefinition((FieldDefinitionHandle)member).Name),
        HandleKind.MethodDefinition =>
            metadata.GetString(metadata.GetMethodDefinition((MethodDefinitionHandle)member).Name),
        HandleKind.MethodSpecification =>
            NameOf(metadata.GetMethodSpecification((MethodSpecificationHandle)member).Method, metadata),
        _ => metadata.GetString(metadata.GetMemberReference((MemberReferenceHandle)member).Name),
    };
}

/// <param name="operand">A constant, the index of an argument, or the name of a field or method.</param>
/// <param name="owner">The type that it names, or that has the field or method.</param>
internal sealed class Instruction(ILOpCode code, object? operand, string? owner)
{
    internal string? Owner => owner;

    internal ILOpCode Code => code;

    internal object? Operand => operand;

    internal string? Called => code is ILOpCode.Call or ILOpCode.Callvirt ? (string?)operand : null;

    internal bool IsJump => code.IsBranch() || code is ILOpCode.Switch or ILOpCode.Ret;

    /// <summary>The index of the argument that it loads, where 0 is the instance.</summary>
    internal int? Argument => code switch
    {
        >= ILOpCode.Ldarg_0 and <= ILOpCode.Ldarg_3 => code - ILOpCode.Ldarg_0,
        ILOpCode.Ldarg_s => (int?)operand,
        _ => null,
    };

    internal long? Integer => code switch
    {
        >= ILOpCode.Ldc_i4_m1 and <= ILOpCode.Ldc_i4_8 => (long)code - (long)ILOpCode.Ldc_i4_0,
        ILOpCode.Ldc_i4_s or ILOpCode.Ldc_i4 or ILOpCode.Ldc_i8 => Convert.ToInt64(operand, null),
        _ => null,
    };

    internal bool Stores(IFieldSymbol field) => code == ILOpCode.Stfld && field.Name.Equals(operand);

    internal bool Loads(IFieldSymbol field) => code == ILOpCode.Ldfld && field.Name.Equals(operand);

    /// <summary>Code that has a field's address may write through it.</summary>
    internal bool MayStore(IFieldSymbol field) =>
        Stores(field) || (code == ILOpCode.Ldflda && field.Name.Equals(operand));
}

internal sealed class CompiledMethod(IMethodSymbol symbol, Instruction[] steps)
{
    internal IMethodSymbol Symbol => symbol;

    internal Instruction[] Steps => steps;

    /// <summary>A record's copy constructor creates no new value.</summary>
    internal bool IsCopy => symbol is { MethodKind: MethodKind.Constructor, Parameters.Length: 1 }
        && symbol.ContainingType.IsRecord && symbol.Parameters[0].Type.Is(symbol.ContainingType);

    internal bool IsConstructor => symbol.MethodKind == MethodKind.Constructor && !IsCopy;

    /// <summary>A constructor that calls <c>this(...)</c>.</summary>
    internal bool IsChained => IsConstructor && symbol.ContainingType.Name != symbol.ContainingType.BaseType?.Name
        && steps.Any(it => it.Called is ".ctor" && it.Owner?.Split('.').Last() == symbol.ContainingType.Name);
}
